//go:build system || long

package page

import (
	"math"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Values take 15 to 16 or 18 to 19 µs, but for one. Both modes show, flat, and fill the axis.
func TestHistogramShowsItsShape(t *testing.T) {
	h := hdrhistogram.New(1, 1e9, 3)
	for ns := range int64(1000) {
		_ = h.RecordValues(15000+ns, 100)
		_ = h.RecordValues(18000+ns, 100)
	}
	_ = h.RecordValue(5e6)
	b := binsFor([]*hdrhistogram.Histogram{h})
	marks, sum := b.outline(h), 0.0
	for i := 1; i < len(marks); i += 2 {
		us, share := marks[i].x.Median, marks[i].y.Median
		sum += share
		if flat := 50 * us * math.Expm1(b.width); us > 16.1 && us < 17.7 && share > 0 ||
			us > 18.1 && us < 18.8 && math.Abs(share/flat-1) > 0.01 {
			t.Errorf("the bin from %g µs has %g %%", us, share)
		}
	}
	x := spanScale(b.startUs(0), b.startUs(b.count))
	if math.Abs(sum-100) > 0.01 || len(marks) < 30 || x.lo < 14 || x.hi > 20 || len(x.ticks) < 3 {
		t.Errorf("%g %% of the values at %d corners, on the axis %+v", sum, len(marks), x)
	}
}

package bench

import (
	"fmt"
	"math"
	"math/bits"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Range and precision of a histogram of latencies: 1 ns to a year, three significant digits. It
// takes about 370 KiB.
const (
	lowestNs      = 1
	highestNs     = 365 * 24 * 3600e9
	digits        = 3
	subBucketBits = 11 // HdrHistogram's for three digits: 2,048 steps to each power of two
)

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(lowestNs, highestNs, digits) }

func newSparseHistogram() *hdrhistogram.PackedHistogram {
	return hdrhistogram.NewPacked(lowestNs, highestNs, digits)
}

// correct adds src to dst and corrects it for coordinated omission, as HdrHistogram's
// copyCorrectedForCoordinatedOmission does: for each v > intervalNs it also adds v-interval,
// v-2*interval, ... down to the interval.
func correct(dst, src *hdrhistogram.Histogram, intervalNs int64) {
	for _, bar := range src.Distribution() {
		if bar.Count == 0 {
			continue
		}
		v := min(bar.To, highestNs)
		record(dst, v, bar.Count)
		if intervalNs <= 0 {
			continue
		}
		// After a long stall there are far more missing values than histogram buckets: add each
		// bucket's values at once.
		for v -= intervalNs; v >= intervalNs; {
			n := (v-cellStart(v))/intervalNs + 1
			record(dst, v, n*bar.Count)
			v -= n * intervalNs
		}
	}
}

// record adds a value from 0 to highestNs.
func record(h *hdrhistogram.Histogram, ns, count int64) {
	if h.RecordValues(ns, count) != nil {
		panic("bench: a latency outside its histogram")
	}
}

// encodeHistogram returns a histogram in HdrHistogram's compressed encoding, version 2, base64; nil
// is an empty one.
func encodeHistogram(h *hdrhistogram.Histogram) (string, error) {
	if h == nil {
		h = newHistogram()
	}
	encoded, err := h.Encode(hdrhistogram.V2CompressedEncodingCookieBase)
	if err != nil {
		return "", fmt.Errorf("bench: a histogram cannot be encoded: %w", err)
	}
	return string(encoded), nil
}

// mergeEncoded adds an encoded histogram to dst, and returns it decoded.
func mergeEncoded(dst *hdrhistogram.Histogram, encoded string) (*hdrhistogram.Histogram, error) {
	h, err := hdrhistogram.Decode([]byte(encoded))
	if err != nil {
		return nil, fmt.Errorf("bench: a histogram cannot be read: %w", err)
	}
	if dst.Merge(h) > 0 {
		return nil, fmt.Errorf("bench: a histogram has values over %d s", int64(highestNs)/1e9)
	}
	return h, nil
}

// cellStart returns the lowest value in the histogram bucket of v.
func cellStart(v int64) int64 {
	if n := bits.Len64(uint64(v)) - subBucketBits; n > 0 {
		return v >> n << n
	}
	return v
}

// Latency sums up a histogram, in microseconds.
type Latency struct {
	Min   float64 `json:"min"`
	Mean  float64 `json:"mean"`
	P50   float64 `json:"p50"`
	P90   float64 `json:"p90"`
	P99   float64 `json:"p99"`
	P999  float64 `json:"p999"`
	P9999 float64 `json:"p9999"`
	Max   float64 `json:"max"`
}

func latencyOf(h *hdrhistogram.Histogram) Latency {
	if h.TotalCount() == 0 {
		return Latency{}
	}
	at := func(percentile float64) float64 {
		return microseconds(float64(h.ValueAtPercentile(percentile)))
	}
	return Latency{
		Min: microseconds(float64(h.Min())), Mean: microseconds(h.Mean()), P50: at(50), P90: at(90),
		P99: at(99), P999: at(99.9),
		P9999: at(99.99), Max: microseconds(float64(h.Max())),
	}
}

// microseconds rounds to whole nanoseconds.
func microseconds(ns float64) float64 { return math.Round(ns) / 1e3 }

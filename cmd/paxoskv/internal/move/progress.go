package move

import (
	"fmt"
	"io"
	"time"

	"wirepaxos/internal/printable"
)

const (
	tick         = 200 * time.Millisecond // polling interval
	progressTime = 5 * time.Second        // between two lines about the progress
)

// progress prints progress lines.
type progress struct {
	out            io.Writer
	began, printed time.Time
}

func newProgress(out io.Writer) progress { return progress{out, time.Now(), time.Now()} }

func (p *progress) printf(format string, args ...any) {
	fmt.Fprintln(p.out, printable.Line(fmt.Sprintf(format, args...)))
	p.printed = time.Now()
}

// isDue reports whether it is time for another line.
func (p *progress) isDue() bool { return time.Since(p.printed) >= progressTime }

func (p *progress) took() string { return fmt.Sprintf("%.1f s", time.Since(p.began).Seconds()) }

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/(1<<20)) }

// count returns "1 key" or "2 keys".
func count(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

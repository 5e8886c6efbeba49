package frozen

import (
	"io"
	"testing"
)

// write runs once, also if its file cannot be opened.
func TestUse(t *testing.T) {
	for _, opens := range []bool{true, false} {
		var errs []error
		write := func(w io.Writer) error {
			_, err := w.Write([]byte("state"))
			errs = append(errs, err)
			return err
		}
		err := Use(write, func(write Write) error {
			if !opens {
				return io.ErrClosedPipe
			}
			return write(io.Discard)
		})
		if len(errs) != 1 || (errs[0] == nil) != opens || (err == nil) != opens {
			t.Errorf("opens %v: write has met %v, and Use returns %v", opens, errs, err)
		}
	}
}

package server

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync/atomic"

	"github.com/tidwall/redcon"

	"wirepaxos/paxos/replica"
)

const (
	usualBuffer  = 4 << 10  // bytes that a connection reads into
	largestBurst = 64 << 10 // bytes that are read at once, unless one command has more
	largestLine  = 64 << 10 // of a command without lengths, as people type it
	// largestFrame leaves room for what a request has besides its commands.
	largestFrame = replica.MaxCommand - 1<<20
	mostArgs     = 1 << 20
	// Up to these limits of Redis, a larger command is dropped and the connection goes on.
	largestDropped = 512 << 20 // bytes of an argument
	mostDropped    = math.MaxInt32

	// Clients get no more than this before they have given the password.
	mostArgsBefore   = 10
	largestArgBefore = 16 << 10
)

// input reads commands. Redcon takes unusual frames apart. It believes what they say about their
// lengths, and some would end the process or take all memory. So each frame is checked before.
type input struct {
	from    io.Reader
	trusted bool // the client has given the password

	count      *atomic.Int64 // of the bytes that were read; may be nil
	buffer     []byte
	start, end int      // of what next has not returned yet
	args       [][]byte // room for the arguments of the burst
	filled     bool     // the last read got all that it asked for

	// Of the frame that begins at start:
	checked  int  // bytes, some of which may still have to come if it is dropped
	missing  int  // arguments, once their number is known
	dropping bool // it is too large
}

// errTooLarge is the one error of next after which more can be read.
var errTooLarge = fmt.Errorf("ERR the command is too large: a command may have %d arguments and %d "+
	"bytes", mostArgs, largestFrame)

// protocolError is an error after which nothing more can be read.
func protocolError(format string, args ...any) error {
	return fmt.Errorf("ERR Protocol error: "+format, args...)
}

// next returns the next command, or nil if it has not arrived as a whole. The command is valid
// until fill is called.
func (in *input) next() ([][]byte, error) {
	for in.start < in.end {
		if in.trusted && in.checked == 0 && !in.dropping {
			if args := in.usual(); args != nil {
				return args, nil
			}
		}
		whole, err := in.check(in.buffer[in.start:in.end])
		if in.dropping && err == nil {
			return nil, in.drop(whole)
		}
		if !whole || err != nil {
			return nil, err
		}
		frame := in.buffer[in.start : in.start+in.checked]
		in.start += in.checked
		in.checked, in.missing = 0, 0
		if args, err := in.cut(frame); len(args) > 0 || err != nil {
			return args, err
		}
	}
	return nil, nil
}

// isSmall reports whether the command that is incomplete, if any, is small so far.
func (in *input) isSmall() bool { return !in.dropping && in.end-in.start < largestBurst/2 }

// rewind makes next begin again where it was. That was at a command, and since the last fill.
func (in *input) rewind(start int) {
	in.start, in.checked, in.missing, in.dropping = start, 0, 0, false
}

// drop forgets what was checked of a frame that is too large. It returns errTooLarge at its end.
func (in *input) drop(whole bool) error {
	n := min(in.checked, in.end-in.start)
	in.start, in.checked = in.start+n, in.checked-n
	if in.dropping = !whole; whole {
		return errTooLarge
	}
	return nil
}

// cut returns the arguments in a whole frame.
func (in *input) cut(frame []byte) ([][]byte, error) {
	switch {
	case frame[0] == '$': // another protocol, to redcon
		return bytes.Fields(frame), nil
	case frame[0] == '*' && frame[1] == '-': // no command, as *0
		return nil, nil
	}
	_, args, _, _, err := redcon.ReadNextCommand(frame, in.argsRoom())
	if err != nil {
		return nil, fmt.Errorf("ERR %w", err)
	}
	if used := len(in.args); used+len(args) <= cap(in.args) {
		in.args = in.args[:used+len(args)]
	}
	return args[:len(args):len(args)], nil
}

// check goes on with the frame that begins with b, and reports whether it is whole.
func (in *input) check(b []byte) (whole bool, err error) {
	if b[0] != '*' && !in.dropping {
		n := bytes.IndexByte(b[in.checked:], '\n')
		if n < 0 {
			if in.checked = len(b); in.checked > largestLine {
				err = protocolError("too big inline request")
			}
			return false, err
		}
		in.checked += n + 1
		return true, nil
	}
	if in.checked == 0 && !in.dropping {
		n, size, err := in.length(b, "multibulk", mostDropped, mostArgsBefore)
		if size == 0 {
			return false, err
		}
		in.checked, in.missing, in.dropping = size, n, n > mostArgs
	}
	for ; in.missing > 0; in.missing-- {
		rest := b[min(in.checked, len(b)):]
		if len(rest) > 0 && rest[0] != '$' {
			return false, protocolError("expected '$', got '%c'", rest[0])
		}
		n, size, err := in.length(rest, "bulk", largestDropped, largestArgBefore)
		if size == 0 {
			return false, err
		}
		if n < 0 {
			return false, protocolError("invalid bulk length")
		}
		in.dropping = in.dropping || n > largestFrame-in.checked
		if size += n + len("\r\n"); size > len(rest) && !in.dropping {
			return false, nil
		}
		in.checked += size
	}
	return in.checked <= len(b), nil
}

// length reads a line with a length. Its size is 0 if it has not arrived, or on an error.
func (in *input) length(b []byte, what string, most, before int) (n, size int, err error) {
	end := bytes.IndexByte(b[:min(len(b), largestLine)], '\n')
	if end < 0 {
		if len(b) >= largestLine {
			err = protocolError("too big %s count string", what)
		}
		return 0, 0, err
	}
	n, err = strconv.Atoi(string(bytes.TrimSuffix(b[1:end], []byte("\r"))))
	switch {
	case err != nil:
		return 0, 0, protocolError("invalid %s length", what)
	case !in.trusted && n > before:
		return 0, 0, protocolError("unauthenticated %s length", what)
	case n > most:
		return 0, 0, protocolError("invalid %s length: a command may have %d arguments and %d bytes",
			what, mostArgs, largestFrame)
	}
	return n, end + 1, nil
}

// fill reads more. It gives the buffer memory only for what has arrived: a length alone gets none.
func (in *input) fill() error {
	size, rest := len(in.buffer), in.buffer[in.start:in.end]
	switch {
	case len(rest) == size, in.end == size && size < largestBurst: // there may be more
		size = max(usualBuffer, 2*size)
	case len(rest) == 0 && (size > largestBurst || in.end < size/4):
		size = usualBuffer
	}
	if size != len(in.buffer) {
		larger := make([]byte, size)
		copy(larger, rest)
		in.buffer = larger
	} else {
		copy(in.buffer, rest)
	}
	if in.args = in.args[:0]; cap(in.args) > largestBurst/64 {
		in.args = nil
	}
	in.start, in.end = 0, len(rest)
	room := in.buffer[in.end:min(size, in.end+largestBurst)]
	n, err := in.from.Read(room)
	in.end, in.filled = in.end+n, n == len(room)
	if n > 0 {
		if in.count != nil {
			in.count.Add(int64(n))
		}
		return nil
	}
	return err
}

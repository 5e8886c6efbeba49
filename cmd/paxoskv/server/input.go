package server

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"wirepaxos/paxos/replica"
)

const (
	defaultBuffer = 4 << 10  // bytes that a connection reads into
	largestBurst  = 64 << 10 // bytes that are read at once, unless one command has more
	largestLine   = 64 << 10 // of a command without lengths, as people type it
	// largestFrame leaves room for what a request has besides its commands.
	largestFrame = replica.MaxCommand - 1<<20
	maxArgs      = 1 << 20
	// Up to these limits of Redis, a larger command is dropped and the connection goes on.
	largestDropped = 512 << 20 // bytes of an argument
	maxDroppedArgs = math.MaxInt32

	// Clients get no more than this before they have given the password.
	maxArgsBefore    = 10
	largestArgBefore = 16 << 10
)

// input parses commands. It trusts no length that a client sends.
type input struct {
	from    io.Reader
	trusted bool // the client has given the password

	count      *atomic.Int64 // of the bytes that were read; may be nil
	buffer     []byte
	start, end int      // of what next has not returned yet
	args       [][]byte // room for the arguments of the burst

	// Of the frame that begins at start:
	checked  int  // bytes, some of which may still have to come if it is dropped
	missing  int  // arguments, once their number is known
	dropping bool // it is too large
}

// errTooLarge is the one error of next after which more can be read.
var errTooLarge = fmt.Errorf("ERR the command is too large: a command may have %d arguments and %d "+
	"bytes", maxArgs, largestFrame)

// protocolError is an error after which nothing more can be read.
func protocolError(format string, args ...any) error {
	return fmt.Errorf("ERR Protocol error: "+format, args...)
}

// next returns the next command, or nil if it has not arrived as a whole. The command is valid
// until fill is called.
func (in *input) next() ([][]byte, error) {
	for in.start < in.end {
		b, resumed, used := in.buffer[in.start:in.end], in.checked > 0, len(in.args)
		whole, err := in.parse(b, !resumed)
		if in.dropping && err == nil {
			return nil, in.drop(whole)
		}
		if !whole || err != nil {
			return nil, err
		}
		if !resumed { // otherwise the buffer may have moved, and a second pass takes the arguments
			in.start += in.checked
		}
		in.checked = 0
		if len(in.args) > used {
			return slices.Clip(in.args[used:]), nil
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

// parse goes on with the frame that begins with b, and reports whether it is whole. With collect,
// it appends the arguments to in.args.
func (in *input) parse(b []byte, collect bool) (whole bool, err error) {
	if b[0] != '*' && !in.dropping {
		return in.parseInline(b, collect)
	}
	if in.checked == 0 && !in.dropping {
		n, size := parseLength(b)
		if size == 0 || n > maxDroppedArgs || n > maxArgsBefore && !in.trusted {
			return false, in.lengthError(b, "multibulk")
		}
		in.checked, in.missing, in.dropping = size, n, n > maxArgs
	}
	for ; in.missing > 0 && in.checked < len(b); in.missing-- {
		rest := b[in.checked:]
		if rest[0] != '$' {
			return false, protocolError("expected '$', got '%c'", rest[0])
		}
		n, size := parseLength(rest)
		if size == 0 || uint(n) > largestDropped || n > largestArgBefore && !in.trusted {
			return false, in.lengthError(rest, "bulk")
		}
		end := size + n
		switch {
		case in.dropping || n > largestFrame-in.checked:
			in.dropping = true
		case end+len("\r\n") > len(rest):
			return false, nil
		case rest[end+1] != '\n' || rest[end] != '\r':
			return false, protocolError("invalid bulk length")
		case collect:
			in.args = append(in.args, rest[size:end])
		}
		in.checked += end + len("\r\n")
	}
	return in.missing <= 0 && in.checked <= len(b), nil
}

// parseLength parses a line of a type byte and a number. size is 0 if b begins with no such line.
func parseLength(b []byte) (n, size int) {
	if len(b) > 4 && b[1]-'0' <= 9 { // nearly all have one or two digits
		n = int(b[1] - '0')
		switch {
		case string(b[2:4]) == "\r\n":
			return n, 4
		case b[2]-'0' <= 9 && string(b[3:5]) == "\r\n":
			return 10*n + int(b[2]-'0'), 5
		}
	}
	n, first, sign := 0, 1, 1
	if len(b) > 1 && b[1] == '-' {
		first, sign = 2, -1
	}
	end := first
	for ; end < len(b) && b[end]-'0' <= 9; end++ {
		n = min(10*n+int(b[end]-'0'), 1<<40) // beyond all limits
	}
	if end == first || end+1 >= largestLine || !bytes.HasPrefix(b[end:], []byte("\r\n")) {
		return 0, 0
	}
	return sign * n, end + len("\r\n")
}

// lengthError says why the length at the start of b was refused, or is nil if it is incomplete.
func (in *input) lengthError(b []byte, what string) error {
	whole := bytes.IndexByte(b[:min(len(b), largestLine)], '\n') >= 0
	n, _ := parseLength(b)
	switch {
	case !whole && len(b) < largestLine:
		return nil
	case !whole:
		return protocolError("too big %s count string", what)
	case n <= 0:
		return protocolError("invalid %s length", what)
	case !in.trusted:
		return protocolError("unauthenticated %s length", what)
	}
	return protocolError("invalid %s length: a command may have %d arguments and %d bytes", what,
		maxArgs, largestFrame)
}

// parseInline is parse for a line of words, as people type it.
func (in *input) parseInline(b []byte, collect bool) (whole bool, err error) {
	n := bytes.IndexByte(b[in.checked:], '\n')
	if n < 0 {
		in.checked = len(b)
		if in.checked > largestLine {
			err = protocolError("too big inline request")
		}
		return false, err
	}
	in.checked += n + 1
	line := bytes.TrimSuffix(b[:in.checked-1], []byte("\r"))
	for line = bytes.TrimLeft(line, " "); collect && len(line) > 0; {
		arg, rest, ok := cutWord(line)
		if !ok {
			return false, protocolError("unbalanced quotes in request")
		}
		in.args, line = append(in.args, arg), bytes.TrimLeft(rest, " ")
	}
	return true, nil
}

// cutWord returns the first word of a line. Quotes must enclose a whole word, and allow escapes.
func cutWord(line []byte) (arg, rest []byte, ok bool) {
	if line[0] != '"' && line[0] != '\'' {
		arg, rest, _ = bytes.Cut(line, []byte(" "))
		return arg, rest, !bytes.ContainsAny(arg, `"'`)
	}
	arg = []byte{}
	for i := 1; i < len(line); i++ {
		c := line[i]
		if c == line[0] {
			return arg, line[i+1:], i+1 == len(line) || line[i+1] == ' '
		}
		if c == '\\' && i+1 < len(line) {
			i++
			c = line[i]
			if k := strings.IndexByte("nrt", c); k >= 0 {
				c = "\n\r\t"[k]
			}
		}
		arg = append(arg, c)
	}
	return nil, nil, false
}

// largeBuffers spares a large command the growth of a new buffer. They have up to maxPooled bytes.
var largeBuffers sync.Pool

const maxPooled = 4 << 20

// newBuffer returns at least size bytes.
func (in *input) newBuffer(size int) []byte {
	if size > largestBurst && in.trusted {
		if b, ok := largeBuffers.Get().(*[]byte); ok && len(*b) >= size {
			return *b
		}
	}
	return make([]byte, size)
}

// fill reads more. It gives the buffer memory only for what has arrived: a length alone gets none.
func (in *input) fill() error {
	size, rest := len(in.buffer), in.buffer[in.start:in.end]
	switch {
	case len(rest) == size, in.end == size && size < largestBurst: // there may be more
		size = max(defaultBuffer, 2*size)
	case len(rest) == 0 && (size > largestBurst || in.end < size/4):
		size = defaultBuffer
	}
	if size != len(in.buffer) {
		old := in.buffer
		in.buffer = in.newBuffer(size)
		copy(in.buffer, rest)
		if len(rest) == 0 && len(old) > largestBurst && len(old) <= maxPooled {
			largeBuffers.Put(&old)
		}
	} else {
		copy(in.buffer, rest)
	}
	if in.args = in.args[:0]; cap(in.args) > largestBurst/64 {
		in.args = nil
	}
	in.start, in.end = 0, len(rest)
	room := in.buffer[in.end:min(size, in.end+largestBurst)]
	n, err := in.from.Read(room)
	in.end += n
	if n > 0 {
		if in.count != nil {
			in.count.Add(int64(n))
		}
		return nil
	}
	return err
}

package server

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"math/bits"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"wirepaxos/cmd/paxoskv/internal/garbage"
	"wirepaxos/paxos/replica"
)

const (
	defaultBuffer = 4 << 10  // bytes that a connection reads into
	maxBurst      = 64 << 10 // bytes that are read at once, unless one command has more
	maxLine       = 64 << 10 // bytes of an inline command
	// maxFrame bounds a command's size. It leaves space for the request's other fields.
	maxFrame = replica.MaxCommand - 1<<20
	maxArgs  = 1 << 20
	keptArgs = 1024 // a connection keeps the memory for so many between two bursts
	// An oversized command within these Redis limits is discarded, and the connection stays open.
	maxDroppedLen  = 512 << 20 // bytes of an argument
	maxDroppedArgs = math.MaxInt32

	// Limits for unauthenticated clients.
	maxArgsNoAuth = 10
	maxLenNoAuth  = 16 << 10
)

// input parses commands. It trusts no length that a client sends.
type input struct {
	from          io.Reader
	authenticated bool

	maxMemory  *atomic.Int64        // of the store; may be nil
	count      *atomic.Int64        // counts bytes read; may be nil
	resized    func()               // called when buffer changes size; may be nil
	admit      func(bytes int) bool // waits until a long command may take them; may be nil
	isTight    func() bool          // memory is short; may be nil
	pacer      garbage.Pacer
	buffer     []byte
	start, end int      // the unparsed part of buffer
	args       [][]byte // backing array for the arguments of the burst

	ahead      [][]byte // input that follows buffer: see readAhead
	aheadBytes int

	// Parser state for the frame at start:
	checked  int  // bytes validated; may exceed the bytes received while dropping
	missing  int  // arguments left to parse
	dropping bool // it is too large
	maxSize  int  // bytes that it may have
	declared int  // its size up to the end of the argument that is incomplete
}

// errTooLarge is the only recoverable error of next.
var errTooLarge = fmt.Errorf("ERR the command is too large: a command may have %d arguments and %d "+
	"bytes", maxArgs, maxFrame)

// protocolError returns an error that is fatal to the connection.
func protocolError(format string, args ...any) error {
	return fmt.Errorf("ERR Protocol error: "+format, args...)
}

// next returns the next command, or nil if it is incomplete. The command is valid until fill is
// called.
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

// isSmall reports whether the unparsed input is small.
func (in *input) isSmall() bool {
	return !in.dropping && in.end-in.start < maxBurst/2 && len(in.ahead) == 0
}

// unread returns the number of unparsed bytes.
func (in *input) unread() int { return in.end - in.start + in.aheadBytes }

// fewArgs is how many arguments of a burst connectionSize covers.
const fewArgs = 128

// size returns the memory of the input. An argument may also be a command in conn.waiting.
func (in *input) size() int {
	bytes := len(in.buffer) + len(in.ahead)*maxBurst
	if cap(in.args) > fewArgs {
		bytes += 2 * cap(in.args) * argumentSize
	}
	return bytes
}

// rewind moves the parser back to the start of a command read since the last fill.
func (in *input) rewind(start int) {
	in.start, in.checked, in.missing, in.dropping = start, 0, 0, false
}

// drop discards the validated part of an oversized frame. It returns errTooLarge at its end.
func (in *input) drop(whole bool) error {
	n := min(in.checked, in.end-in.start)
	in.start, in.checked = in.start+n, in.checked-n
	in.dropping = !whole
	if whole {
		return errTooLarge
	}
	return nil
}

// parse resumes parsing the frame at the start of b, and reports whether it is complete. With
// collect, it appends the arguments to in.args.
func (in *input) parse(b []byte, collect bool) (whole bool, err error) {
	if b[0] != '*' && !in.dropping {
		return in.parseInline(b, collect)
	}
	if in.checked == 0 && !in.dropping {
		n, size := parseLength(b)
		if size == 0 || n > maxDroppedArgs || n > maxArgsNoAuth && !in.authenticated {
			return false, in.lengthError(b, "multibulk")
		}
		in.checked = size
		in.missing = n
		in.declared = 0
		in.maxSize = maxFrame
		if in.maxMemory != nil {
			in.maxSize = maxCommandSize(in.maxMemory.Load(), n)
		}
		in.dropping = n > maxArgs || in.maxSize < 0
	}
	for ; in.missing > 0 && in.checked < len(b); in.missing-- {
		rest := b[in.checked:]
		if rest[0] != '$' {
			return false, protocolError("expected '$', got '%c'", rest[0])
		}
		n, size := parseLength(rest)
		if size == 0 || uint(n) > maxDroppedLen || n > maxLenNoAuth && !in.authenticated {
			return false, in.lengthError(rest, "bulk")
		}
		end := size + n
		switch {
		case in.dropping || n > in.maxSize-in.checked:
			in.dropping = true
		case end+len("\r\n") > len(rest):
			in.declared = in.checked + end + len("\r\n")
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
	// An incomplete line is parsed again after each read, so the digits need a limit.
	const maxDigits = 32
	end := first
	for last := min(len(b), first+maxDigits); end < last && b[end]-'0' <= 9; end++ {
		n = min(10*n+int(b[end]-'0'), 1<<40) // beyond all limits
	}
	if end == first || !bytes.HasPrefix(b[end:], []byte("\r\n")) {
		return 0, 0
	}
	return sign * n, end + len("\r\n")
}

// lengthError says why the length at the start of b was refused, or is nil if it is incomplete.
func (in *input) lengthError(b []byte, what string) error {
	whole := bytes.IndexByte(b[:min(len(b), maxLine)], '\n') >= 0
	n, _ := parseLength(b)
	switch {
	case !whole && len(b) < maxLine:
		return nil
	case !whole:
		return protocolError("too big %s count string", what)
	case n <= 0:
		return protocolError("invalid %s length", what)
	case !in.authenticated:
		return protocolError("unauthenticated %s length", what)
	}
	return protocolError("invalid %s length: a command may have %d arguments and %d bytes", what,
		maxArgs, maxFrame)
}

// parseInline is parse for an inline command.
func (in *input) parseInline(b []byte, collect bool) (whole bool, err error) {
	n := bytes.IndexByte(b[in.checked:], '\n')
	if n < 0 {
		in.checked = len(b)
		if in.checked > maxLine {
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

// largeBuffers pools input buffers of up to maxPooled bytes for large commands.
var largeBuffers sync.Pool

const maxPooled = 4 << 20

// newBuffer returns at least size bytes.
func (in *input) newBuffer(size int) []byte {
	if size > maxBurst && in.authenticated {
		if b, ok := largeBuffers.Get().(*[]byte); ok && len(*b) >= size {
			return *b
		}
	}
	if size > maxBurst { // the event loop must not wait
		in.pacer.Allocate(size)
	}
	return make([]byte, size)
}

// longSize returns the size to which the buffer will have to grow for a long command. It doubles,
// unless the command ends soon after the argument that is incomplete.
func (in *input) longSize() int {
	const lastArgs = 8
	size := max(in.declared, len(in.buffer)) + defaultBuffer
	if in.missing > lastArgs {
		size = max(size, 2*len(in.buffer))
	}
	if size <= maxPooled {
		size = 1 << bits.Len(uint(size-1))
	}
	return size
}

func (in *input) mayGrow() bool { return in.isTight == nil || !in.isTight() }

// maxGrowth bounds the factor by which the buffer grows at once.
const maxGrowth = 8

// fill reads more input. The buffer grows with the bytes received, never with a declared length
// alone.
func (in *input) fill() error {
	size, rest := len(in.buffer), in.buffer[in.start:in.end]
	switch {
	case len(rest) == size && size >= maxBurst:
		needed := in.longSize()
		if in.admit != nil && !in.admit(needed) {
			return net.ErrClosed
		}
		size = min(needed, maxGrowth*size)
	case len(rest) == size, in.end == size && size < maxBurst && in.mayGrow(): // there may be more
		size = max(defaultBuffer, 2*size)
	case len(rest) == 0 && (size > maxBurst || in.end < size/4):
		size = defaultBuffer
	case in.start > 0 && size > maxBurst && len(rest) < maxBurst: // a long command has ended
		size = maxBurst
	}
	resized := size != len(in.buffer)
	if resized {
		old := in.buffer
		in.buffer = in.newBuffer(size)
		copy(in.buffer, rest)
		if size < len(old) && len(old) > maxBurst && len(old) <= maxPooled {
			largeBuffers.Put(&old)
		}
	} else {
		copy(in.buffer, rest)
	}
	in.args = in.args[:0]
	if cap(in.args) > keptArgs {
		in.args = nil
	}
	in.start, in.end = 0, len(rest)
	if resized && in.resized != nil {
		in.resized()
	}
	free := in.buffer[in.end:min(size, in.end+maxBurst)]
	if len(in.ahead) > 0 {
		in.end += in.takeAhead(free)
		return nil
	}
	n, err := in.read(free)
	in.end += n
	return err
}

// read reads from the connection. It returns an error only without bytes.
func (in *input) read(b []byte) (int, error) {
	n, err := in.from.Read(b)
	if n <= 0 {
		return 0, err
	}
	if in.count != nil {
		in.count.Add(int64(n))
	}
	return n, nil
}

// readAhead reads input that cannot be parsed yet. Beyond a burst it keeps the input in blocks,
// which later calls of fill take one by one. So a backlog of any size runs in ordinary bursts.
func (in *input) readAhead() error {
	if in.isSmall() {
		return in.fill()
	}
	if n := len(in.ahead); n == 0 || len(in.ahead[n-1]) == cap(in.ahead[n-1]) {
		in.ahead = append(in.ahead, make([]byte, 0, maxBurst))
	}
	last := &in.ahead[len(in.ahead)-1]
	n, err := in.read((*last)[len(*last):cap(*last)])
	*last, in.aheadBytes = (*last)[:len(*last)+n], in.aheadBytes+n
	return err
}

// takeAhead moves bytes of the first block to b, and returns their number.
func (in *input) takeAhead(b []byte) int {
	n := copy(b, in.ahead[0])
	in.ahead[0], in.aheadBytes = in.ahead[0][n:], in.aheadBytes-n
	if len(in.ahead[0]) == 0 {
		in.ahead[0], in.ahead = nil, in.ahead[1:]
	}
	return n
}

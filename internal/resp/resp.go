// Package resp, which only serves the programs, is the client side of Redis's protocol RESP2: it
// writes commands and reads replies. Append-only files and replication streams use the same format.
package resp

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// Error is a reply that is an error.
type Error string

func (e Error) Error() string { return string(e) }

// Append appends a command.
func Append(b []byte, args ...string) []byte {
	b = appendLength(b, '*', len(args))
	for _, arg := range args {
		b = append(append(appendLength(b, '$', len(arg)), arg...), '\r', '\n')
	}
	return b
}

func appendLength(b []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), '\r', '\n')
}

// Reader reads replies and commands. It returns io.EOF only between two of them. It allocates as
// bytes arrive, never from a declared length.
type Reader struct {
	*bufio.Reader
	Offset int64 // bytes that its own methods have read
}

// Line reads a line and returns it without its end.
func (r *Reader) Line() (string, error) {
	line, err := r.ReadSlice('\n')
	r.Offset += int64(len(line))
	switch {
	case err == bufio.ErrBufferFull:
		return "", malformed(string(line))
	case err != nil && len(line) > 0:
		return "", within(err)
	}
	return strings.TrimRight(string(line), "\r\n"), err
}

func malformed(line string) error { return fmt.Errorf("%.40q is not of Redis's protocol", line) }

func within(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// maxDepth bounds how replies may be nested.
const maxDepth = 32

// Reply reads a reply: a string, an int64, an Error, nil, or a []any of these.
func (r *Reader) Reply() (any, error) { return r.reply(0) }

func (r *Reader) reply(depth int) (any, error) {
	line, err := r.Line()
	if err != nil {
		return nil, err
	}
	if line == "" || depth > maxDepth {
		return nil, malformed(line)
	}
	switch line[0] {
	case '+':
		return line[1:], nil
	case '-':
		return Error(line[1:]), nil
	}
	n, err := strconv.ParseInt(line[1:], 10, 64)
	switch {
	case err != nil || !strings.Contains(":$*", line[:1]):
		return nil, malformed(line)
	case line[0] == ':':
		return n, nil
	case n < 0:
		return nil, nil
	case line[0] == '$':
		return r.Bulk(n)
	}
	items := []any{}
	for range n {
		item, err := r.reply(depth + 1)
		if err != nil {
			return nil, within(err)
		}
		items = append(items, item)
	}
	return items, nil
}

// Bulk reads the n bytes and the line end that follow the header of a bulk string.
func (r *Reader) Bulk(n int64) (string, error) {
	var b strings.Builder
	for left := n; left > 0; {
		part, err := r.Peek(int(min(left, int64(r.Size()))))
		b.Write(part)
		_, _ = r.Discard(len(part)) // they are in the buffer
		r.Offset, left = r.Offset+int64(len(part)), left-int64(len(part))
		if err != nil {
			return "", within(err)
		}
	}
	end, err := r.Line()
	if err == nil && end != "" {
		err = malformed(end)
	}
	return b.String(), within(err)
}

// Command reads a command. It skips a busy server's keepalive newlines, and the comments of an
// append-only file.
func (r *Reader) Command() (args []string, err error) {
	for {
		first, err := r.Peek(1)
		if err != nil {
			return nil, err
		}
		if first[0] == '*' {
			break
		}
		if line, err := r.Line(); err != nil {
			return nil, err
		} else if line != "" && line[0] != '#' {
			return nil, malformed(line)
		}
	}
	reply, err := r.Reply()
	if err != nil {
		return nil, err
	}
	items, _ := reply.([]any)
	args = make([]string, 0, len(items))
	for _, item := range items {
		if arg, ok := item.(string); ok {
			args = append(args, arg)
		}
	}
	if len(args) == 0 || len(args) != len(items) {
		return nil, malformed(fmt.Sprint(reply))
	}
	return args, nil
}

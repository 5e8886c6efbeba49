// Package kvtest reads replies for the store's tests.
package kvtest

import (
	"bufio"
	"strconv"
	"strings"

	"wirepaxos/internal/resp"
)

// ReadReply reads a RESP2 or RESP3 reply. wire is its lines joined by spaces. text also omits the
// length headers, so it is empty for a RESP2 null.
func ReadReply(in *bufio.Reader) (wire, text string, err error) {
	r := resp.Reader{Reader: in}
	wire, err = r.Line()
	if err != nil {
		return "", "", err
	}
	n, _ := strconv.Atoi(wire[1:])
	switch wire[0] {
	case '$', '=':
		if n >= 0 {
			text, err = r.Bulk(int64(n))
			wire += " " + strings.ReplaceAll(text, "\r\n", " ")
		}
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		for ; n > 0 && err == nil; n-- {
			var itemWire, itemText string
			itemWire, itemText, err = ReadReply(in)
			wire, text = wire+" "+itemWire, text+" "+itemText
		}
	default:
		text = wire
	}
	return wire, strings.TrimSpace(text), err
}

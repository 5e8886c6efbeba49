package store

import (
	"errors"
	"fmt"
)

// These texts match Redis exactly, since clients compare them.
var (
	errType     = errors.New("WRONGTYPE Operation against a key holding the wrong kind of value")
	errSyntax   = errors.New("ERR syntax error")
	errInteger  = errors.New("ERR value is not an integer or out of range")
	errFloat    = errors.New("ERR value is not a valid float")
	errNoKey    = errors.New("ERR no such key")
	errIndex    = errors.New("ERR index out of range")
	errOverflow = errors.New("ERR increment or decrement would overflow")
	errInfinite = errors.New("ERR increment would produce NaN or Infinity")
	errTooLong  = errors.New("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
	errReplies  = limitError{errors.New(
		"ERR the replies to one burst of commands would take more than 512 MB")}
	errMemory = limitError{redisError("OOM command not allowed when used memory > 'maxmemory'.")}
)

// redisError is for error texts that end with a period, which linters reject in errors.New.
type redisError string

func (e redisError) Error() string { return string(e) }

func errArity(command string) error {
	return fmt.Errorf("ERR wrong number of arguments for '%s' command", command)
}

package store

import (
	"encoding/binary"
	"errors"
	"time"
)

// Request is a batch of one client's commands, which run without interleaving.
type Request struct {
	Protocol  int           // of the replies: 2 or 3, as in RESP2 and RESP3
	Database  int           // in which the commands begin, from 0
	Atomic    bool          // the commands are a transaction: the reply is one array
	Waited    bool          // a retry of a blocking command: keys of other types count as empty
	Wall      time.Duration // the sender's Unix time, for EXPIREAT and the like
	MaxMemory uint64        // bytes above which MayGrow commands are rejected; 0: no limit
	Watches   []Watch       // a transaction runs only if none of these has changed; see Park too
	Commands  [][][]byte    // name and arguments of each
	Client    uint64        // identifies the sender to the Observer (feature level 1+); 0: none
	Edition   uint64        // of the board that the sender knows (feature.Board on); 0: any
}

// Watch is a key under WATCH.
type Watch struct {
	Database int
	Key      []byte
	Version  uint64 // as Store.Watch has set it
}

// Append appends the request's encoding: uvarints and length-prefixed byte strings.
func (r *Request) Append(b []byte) []byte {
	flags := r.Edition<<4 | uint64(r.Protocol)<<2
	if r.Atomic {
		flags |= 1
	}
	if r.Waited {
		flags |= 2
	}
	for _, n := range []uint64{flags, uint64(r.Database), uint64(r.Wall / time.Millisecond),
		r.MaxMemory} {
		b = binary.AppendUvarint(b, n)
	}
	b = appendWatches(b, r.Watches)
	if r.Client != 0 {
		return AppendCommands(b, r.withClient())
	}
	return AppendCommands(b, r.Commands)
}

func appendWatches(b []byte, watches []Watch) []byte {
	b = binary.AppendUvarint(b, uint64(len(watches)))
	for _, w := range watches {
		b = binary.AppendUvarint(b, uint64(w.Database))
		b = binary.AppendUvarint(b, w.Version)
		b = appendBytes(b, w.Key)
	}
	return b
}

// AppendCommands adds commands to the encoding of a request.
func AppendCommands(b []byte, commands [][][]byte) []byte {
	for _, args := range commands {
		b = binary.AppendUvarint(b, uint64(len(args)))
		for _, arg := range args {
			b = appendBytes(b, arg)
		}
	}
	return b
}

func appendBytes(b, data []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(data))), data...)
}

var errRequest = errors.New("the request is malformed")

// keptArgs is the number of arguments that decode handles without allocating.
const keptArgs = 4096

// decodeOnce is decode, unless IsShort has just decoded the same memory.
func (s *dataset) decodeOnce(data []byte) (err error) {
	if len(data) == 0 || len(data) != len(s.decoded) || &data[0] != &s.decoded[0] {
		err = s.decode(data)
	}
	s.decoded = nil
	return err
}

// decode reads a request. It refers to data, and is valid until the next one.
func (s *dataset) decode(data []byte) error {
	r, buffer := &s.request, s.argsBuffer[:]
	clear(buffer[:s.argsUsed]) // these three may pin a large command
	clear(r.Commands)
	clear(r.Watches)
	if cap(r.Commands) > keptArgs {
		r.Commands = nil
	}
	s.argsUsed, s.decoded = 0, nil
	d := decoder{data: data}
	flags := d.number()
	r.Atomic = flags&1 != 0
	r.Waited = flags&2 != 0
	r.Protocol = int(flags >> 2 & 3)
	r.Edition = flags >> 4
	r.Database = d.database()
	r.Wall = time.Duration(d.number()) * time.Millisecond
	r.MaxMemory = d.number()
	r.Watches, r.Commands = d.watches(r.Watches[:0]), r.Commands[:0]
	for len(d.data) > 0 && !d.failed {
		n := d.number()
		if n == 0 || n > uint64(len(d.data)) { // an argument takes a byte at least
			return errRequest
		}
		var args [][]byte
		if end := s.argsUsed + int(n); end <= len(buffer) {
			args, s.argsUsed = buffer[s.argsUsed:end:end], end
		} else {
			s.call.allocating(int(n) * argBytes)
			args = make([][]byte, n)
		}
		d.fill(args)
		r.Commands = append(r.Commands, args)
	}
	if d.failed {
		return errRequest
	}
	s.decoded = data
	return nil
}

// decoder reads uvarints and byte strings. After the first that is malformed it returns zeros.
type decoder struct {
	data   []byte
	failed bool
	rest   *recordReader // has what follows data, or is nil
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.data)
	if size == 0 && d.extend(binary.MaxVarintLen64) {
		n, size = binary.Uvarint(d.data)
	}
	if size <= 0 {
		d.data, d.failed = nil, true
		return 0
	}
	d.data = d.data[size:]
	return n
}

func (d *decoder) database() int {
	n := d.number()
	if n >= Databases {
		d.data, d.failed = nil, true
		return 0
	}
	return int(n)
}

// watches appends what appendWatches has encoded.
func (d *decoder) watches(to []Watch) []Watch {
	for n := d.number(); n > 0 && !d.failed; n-- {
		to = append(to, Watch{Database: d.database(), Version: d.number(), Key: d.bytes()})
	}
	return to
}

// fill reads byte strings. Most have a length of one byte.
func (d *decoder) fill(strings [][]byte) {
	for i := range strings {
		if b := d.data; len(b) > 0 && int(b[0]) < min(len(b), 0x80) {
			end := 1 + int(b[0])
			strings[i], d.data = b[1:end:end], b[end:]
		} else {
			strings[i] = d.bytes()
		}
	}
}

func (d *decoder) bytes() []byte {
	n := d.number()
	if n > uint64(len(d.data)) && (!d.extend(n) || n > uint64(len(d.data))) {
		d.data, d.failed = nil, true
		return nil
	}
	b := d.data[:n:n]
	d.data = d.data[n:]
	return b
}

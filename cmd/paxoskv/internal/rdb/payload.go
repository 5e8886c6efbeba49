package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
)

// ErrPayload says that a payload's checksum is wrong, or that its version is unknown.
var ErrPayload = errors.New("the payload's version or checksum is wrong")

// Dump serializes a value as DUMP does: its type byte, the value, a version and a checksum.
func Dump(v *Value) []byte {
	var b bytes.Buffer
	w := encoder{&b}
	w.byte(plainForms[v.Kind])
	w.value(v)
	w.put(binary.LittleEndian.AppendUint16(w.budget(), uint16(versionFor(v.Kind == "stream"))))
	w.int64(int64(checksum(0, b.Bytes())))
	return b.Bytes()
}

// Undump decodes a DUMP payload. The value shares no memory with it, and may contain duplicates.
// The error is ErrTooLarge if the value would exceed about limit bytes.
func Undump(payload []byte, limit int64) (Value, error) {
	return UndumpMetered(payload, limit, nil, nil)
}

// UndumpMetered is Undump with metering callbacks. It calls allocate before allocating, and parse
// before parsing a score. Either may be nil, or may panic.
func UndumpMetered(payload []byte, limit int64, allocate func(bytes int),
	parse func(score string)) (Value, error) {
	return undump(payload, decoder{budget: limit, allocate: allocate, parse: parse})
}

// UndumpAny is Undump without a limit, and for a payload of any version. Its results may change
// with each release, so the state machine must not call it.
func UndumpAny(payload []byte) (Value, error) {
	return undump(payload, decoder{budget: math.MaxInt64, importing: true})
}

func undump(payload []byte, d decoder) (Value, error) {
	end := len(payload) - 2 - 8
	if end < 0 {
		return Value{}, ErrPayload
	}
	version := int(binary.LittleEndian.Uint16(payload[end:]))
	sum := binary.LittleEndian.Uint64(payload[end+2:])
	accepted := d.importing || isKnown(version)
	if !accepted || checksum(0, payload[:end+2]) != sum {
		return Value{}, ErrPayload
	}
	d.in = bytes.NewReader(payload[:end])
	d.version = version
	v := d.value(d.byte())
	if d.unsupported != "" {
		d.fail(Unsupported{d.unsupported})
	}
	d.expect(!v.isEmpty(), "a value is empty")
	if !d.expect(d.offset == int64(end), "bytes follow the value") {
		return Value{}, d.err
	}
	return v, nil
}

package capture

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/gopacket/gopacket"
	"github.com/gopacket/gopacket/layers"
	"github.com/gopacket/gopacket/pcapgo"

	"wirepaxos/dataplane"
	"wirepaxos/internal/portcap"
)

// LinkTypeOwn is the link type of packets without link headers, as between processes of one host:
// LINKTYPE_USER0. The dissector in tools/dissector decodes it.
const LinkTypeOwn layers.LinkType = 147

// Start is the capture's metadata, which Save needs before the first packet.
type Start struct {
	Ports []Source `json:"ports"` // by the number of their taps
	Clock int64    `json:"clock"` // Unix time, in ns, at which dataplane.Now was 0
	Snap  int      `json:"snap"`  // as in Options
}

// Source describes a port whose packets are recorded.
type Source struct {
	dataplane.Info
	Headers bool `json:"headers"` // its packets have link headers
}

// NewStart describes ports as they will be tapped.
func NewStart(ports []dataplane.Port, o Options) *Start {
	s := &Start{Clock: time.Now().UnixNano() - dataplane.Now(), Snap: o.Snap}
	for _, p := range ports {
		_, has := p.(portcap.Headed[dataplane.Frame])
		s.Ports = append(s.Ports, Source{Info: p.Info(), Headers: has})
	}
	return s
}

// Finish writes the trailer: the counts of each port.
func Finish(w io.Writer, counts []Count) error {
	if _, err := w.Write(make([]byte, recordSize)); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(counts)
}

// Save writes the packets that Drain and Finish sent as pcapng, and returns the counts of all ports
// together. If the stream is truncated, it writes the packets that arrived.
func Save(out io.Writer, s *Start, in *bufio.Reader) (total Count, err error) {
	w, err := newFile(out, s)
	if err != nil {
		return total, err
	}
	packet := make([]byte, MaxSnap)
	for {
		var record [recordSize]byte
		if _, err := io.ReadFull(in, record[:]); err != nil {
			return total, cutShort(w, err)
		}
		length, kept := le.Uint32(record[offLength:]), int(le.Uint16(record[offKept:]))
		if length == 0 {
			break
		}
		if _, err := io.ReadFull(in, packet[:kept]); err != nil {
			return total, cutShort(w, err)
		}
		flags := pcapgo.NgEpbFlags{Direction: pcapgo.NgEpbFlagDirectionInbound}
		from := int(le.Uint16(record[offPort:]))
		if from&1 != 0 {
			flags.Direction = pcapgo.NgEpbFlagDirectionOutbound
		}
		if err := w.WritePacketWithOptions(gopacket.CaptureInfo{
			Timestamp:     time.Unix(0, s.Clock+int64(le.Uint64(record[offTime:]))),
			CaptureLength: kept, Length: int(length), InterfaceIndex: from / 2,
		}, packet[:kept], pcapgo.NgPacketOptions{Flags: &flags}); err != nil {
			return total, err
		}
	}
	var counts []Count
	if err := json.NewDecoder(in).Decode(&counts); err != nil {
		return total, cutShort(w, err)
	}
	for i, c := range counts {
		total.Packets, total.Kept = total.Packets+c.Packets, total.Kept+c.Kept
		total.Dropped += c.Dropped
		if err := w.WriteInterfaceStats(i, pcapgo.NgInterfaceStatistics{LastUpdate: time.Now(),
			PacketsReceived: c.Packets, PacketsDropped: c.Dropped}); err != nil {
			return total, err
		}
	}
	return total, w.Flush()
}

// cutShort flushes the packets of a truncated stream and returns an error.
func cutShort(w *pcapgo.NgWriter, err error) error {
	if failed := w.Flush(); failed != nil {
		return failed
	}
	return fmt.Errorf("the packets end too early: %w: did the process end?", err)
}

// newFile begins a pcapng file with an interface for each port.
func newFile(out io.Writer, s *Start) (w *pcapgo.NgWriter, err error) {
	for i, p := range s.Ports {
		one := pcapgo.NgInterface{Name: p.Interface, Description: p.Transport,
			LinkType: LinkTypeOwn, SnapLength: uint32(s.Snap), TimestampResolution: 9}
		if p.Headers {
			one.LinkType = layers.LinkTypeEthernet
		}
		if p.Transport == "afxdp" {
			one.Name = fmt.Sprintf("%s queue %d", p.Interface, p.Queue)
		}
		if i == 0 {
			options := pcapgo.DefaultNgWriterOptions
			options.SectionInfo.Application = "wirepaxos"
			w, err = pcapgo.NewNgWriterInterface(out, one, options)
		} else {
			_, err = w.AddInterface(one)
		}
		if err != nil {
			return nil, err
		}
	}
	return w, nil
}

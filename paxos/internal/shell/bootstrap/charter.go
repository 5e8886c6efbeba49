package bootstrap

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Server is a replica in the bootstrap server list.
type Server struct {
	ID       uint16
	Identity uint64 // of a founder; 0: it is a spare, or the identities are not known yet
	Address  string // as the list spells it; it has no blanks
}

// Charter is the initial configuration that the bootstrapping servers (founders) agree on. With
// Cluster 0 it holds only the configured server list and settings.
type Charter struct {
	Cluster  uint64
	Settings []string // "key=value", without blanks
	Servers  []Server // by id; with a roster: its replicas, the founders, and the node itself

	Roster wire.Roster // the latest that the node knows, without goals
	Origin Origin      // zero until the cluster has begun
}

// Status is a server's bootstrap state, which it reports to peers and keeps on disk.
type Status struct {
	Phase    Phase
	ID       uint16
	Identity uint64 // that this state directory generated
	Charter

	Leadership Leadership // from the header of an answer; Encode leaves it out
	Permits    bool       // likewise: an operator asks the sender for a new cluster
}

func decimal[T ~uint8 | ~uint16 | ~uint32](n T) string { return strconv.FormatUint(uint64(n), 10) }

func hex16(n uint64) string { return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, n)) }

// number parses a word, or its value if it is "key=value". The caller detects errors.
func number(word string, base int) uint64 {
	n, _ := strconv.ParseUint(word[strings.IndexByte(word, '=')+1:], base, 64)
	return n
}

// Encode returns the status as text: a head line, a line of settings, and a line for each server.
// It leaves the origin out if an answer would have no space for it.
func (s Status) Encode() []byte {
	settings := s.Settings
	if s.Origin.isKnown() {
		settings = append(slices.Clip(settings), s.Origin.word())
	}
	if s.Roster.Version != 0 {
		settings = append(slices.Clip(settings), s.rosterWord())
	}
	b := []byte("founding version=1 phase=" + decimal(s.Phase) + " node=" + decimal(s.ID) +
		" identity=" + hex16(s.Identity) + " cluster=" + hex16(s.Cluster) + "\n" +
		strings.Join(settings, " ") + "\n")
	for _, n := range s.Servers {
		b = append(b, decimal(n.ID)+" "+hex16(n.Identity)+" "+n.Address+"\n"...)
	}
	if len(b) > MaxStatus && s.Origin.isKnown() {
		s.Origin = Origin{}
		return s.Encode()
	}
	return b
}

var errMalformed = errors.New("it is damaged, or of a later version")

// Parse is the reverse of Encode. It takes any bytes.
func Parse(text []byte) (s Status, err error) {
	lines := strings.Split(string(text), "\n")
	head := strings.Fields(lines[0])
	if len(lines) < 3 || len(head) != 6 {
		return s, errMalformed
	}
	// Scan errors are caught below, where the result is encoded again and compared.
	s.Phase, s.ID = Phase(number(head[2], 10)), uint16(number(head[3], 10))
	s.Identity, s.Cluster = number(head[4], 16), number(head[5], 16)
	s.Settings = strings.Fields(lines[1])
	last := uint16(0)
	for _, line := range lines[2 : len(lines)-1] {
		words := append(strings.Fields(strings.ToValidUTF8(line, "")), "", "", "")
		n := Server{uint16(number(words[0], 10)), number(words[1], 16), words[2]}
		if n.ID <= last || n.ID >= paxos.MaxNodes || s.At(n.Address).ID != 0 {
			return s, errMalformed
		}
		s.Servers, last = append(s.Servers, n), n.ID
	}
	valid := s.takeRoster()
	s.takeOrigin()
	if !valid || !bytes.Equal(s.Encode(), text) || s.Phase > Begun || s.Identity == 0 ||
		s.Node(s.ID).ID == 0 || (s.Phase == Listed) != (s.Cluster == 0) {
		return s, errMalformed
	}
	return s, nil
}

// At returns the server with an address, or the zero Server.
func (c Charter) At(address string) Server {
	return c.find(func(n Server) bool { return n.Address == address })
}

// Node returns the server with an id, or the zero Server.
func (c Charter) Node(id uint16) Server {
	return c.find(func(n Server) bool { return n.ID == id })
}

func (c Charter) find(is func(Server) bool) Server {
	i := slices.IndexFunc(c.Servers, is)
	if i < 0 {
		return Server{}
	}
	return c.Servers[i]
}

// founders returns the initial members: the servers that have an identity.
func (c Charter) founders() []Server {
	return slices.DeleteFunc(slices.Clone(c.Servers),
		func(n Server) bool { return n.Identity == 0 })
}

// digest derives the cluster id from a configuration that has none yet. It is never 0.
func (c Charter) digest() uint64 {
	sum := sha256.Sum256(Status{Charter: c}.Encode())
	return max(1, binary.BigEndian.Uint64(sum[:]))
}

// extend returns c with the addresses of a later server list. A known address keeps its id. A new
// address gets its id from the list or, if another listed address has that id, the lowest id that
// was never used.
func (c Charter) extend(list Charter) Charter {
	c.Servers = slices.Clone(c.Servers)
	var displaced []Server
	for _, n := range list.Servers {
		i := slices.IndexFunc(c.Servers, func(o Server) bool { return o.ID == n.ID })
		switch {
		case c.At(n.Address).ID != 0:
		case i < 0:
			c.Servers = append(c.Servers, n)
		case list.At(c.Servers[i].Address).ID == 0:
			c.Servers[i].Address = n.Address
		default:
			displaced = append(displaced, n)
		}
	}
	for _, n := range displaced {
		for n.ID = 1; c.Node(n.ID).ID != 0; n.ID++ {
		}
		c.Servers = append(c.Servers, n)
	}
	slices.SortFunc(c.Servers, func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
	return c
}

// readdressed returns c with the address that a list gives to each id.
func (c Charter) readdressed(list Charter) Charter {
	before := c
	c.Servers = nil
	for _, n := range list.Servers {
		c.add(Server{n.ID, before.Node(n.ID).Identity, n.Address})
	}
	for _, n := range before.Servers {
		if c.Node(n.ID).ID == 0 {
			c.add(n)
		}
	}
	return c
}

// difference names the first setting or node in which another list differs, or returns "".
func (c Charter) difference(other Charter) string {
	for id := range uint16(paxos.MaxNodes) {
		here, there := c.Node(id).Address, other.Node(id).Address
		if here != there {
			return fmt.Sprintf("node %d is %s there, and %s here", id, cmp.Or(there, "not listed"),
				cmp.Or(here, "not listed"))
		}
	}
	if slices.Equal(c.Settings, other.Settings) {
		return ""
	}
	text := fmt.Sprintf("it has %s, and this node has %s", other.Beyond(c), c.Beyond(other))
	const inMemory = `storage="memory"`
	if slices.Contains(c.Settings, inMemory) != slices.Contains(other.Settings, inMemory) {
		text += " (--experiment implies " + inMemory + ")"
	}
	return text
}

// Beyond returns the settings that c has and other does not, or "".
func (c Charter) Beyond(other Charter) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(c.Settings),
		func(s string) bool { return slices.Contains(other.Settings, s) }), " ")
}

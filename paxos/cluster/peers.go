package cluster

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	toml "github.com/pelletier/go-toml/v2"
)

// MaxReplicaID is the highest id that a list of peers takes. Client N of a cluster that bootstraps
// itself is node MaxReplicaID+N, so the cluster can grow while its clients run.
const MaxReplicaID = 50

const reservedClients = 9

// autoID is the value of the key "cluster" if the replicas bootstrap the cluster.
const autoID = "auto"

// FromPeers returns the configuration of a cluster that its replicas bootstrap at their first
// start, for node.Found. It has no cluster id and no identities. Its storage is StorageWAL, and a
// key encrypts its frames.
//
// The list has the replicas' addresses, separated by commas. MACs mean raw Ethernet over AF_XDP.
// Host names and IP addresses, each with an optional port, mean UDP. An id is that of the previous
// replica plus 1, unless it stands before the address: "a,3=c,d" has 1, 3 and 4. Nodes 51 to 59
// are clients without an address. Each setting is as in Set.
func FromPeers(list string, settings ...string) (*File, error) {
	f := defaults()
	f.Name, f.Storage, f.SlowLearner = "--peers", StorageWAL, SlowAuto
	var last Node
	for item := range strings.SplitSeq(list, ",") {
		n, err := f.parsePeer(strings.TrimSpace(item), last.ID+1)
		if err != nil {
			return nil, fmt.Errorf("--peers: %w", err)
		}
		f.Nodes, last = append(f.Nodes, n), n
	}
	if last.MAC.IsZero() {
		f.Transport = TransportUDP
	}
	f.reserveClients()
	if len(f.Endpoints()) < len(f.Nodes) {
		return nil, errors.New("--peers: an address is there twice: give each replica its own")
	}
	for _, s := range settings {
		err := f.Set(s)
		if err != nil {
			return nil, err
		}
	}
	return f, f.Validate()
}

// switchMAC matches a MAC as Windows and switches print it.
var switchMAC = regexp.MustCompile(strings.ReplaceAll(
	`^(X{2}(-X{2}){5}|X{4}([-.]X{4}){2}|X{6}-X{6})$`, "X", "[[:xdigit:]]"))

// parsePeer parses an item of the list of peers.
func (f *File) parsePeer(item string, id uint16) (n Node, err error) {
	number, address, numbered := strings.Cut(item, "=")
	if !numbered {
		number, address = strconv.Itoa(int(id)), item
	}
	parsed, err := strconv.ParseUint(number, 10, 16)
	if err != nil || parsed < 1 || parsed > MaxReplicaID {
		return n, fmt.Errorf("id %q of %s is not allowed: write 1 to %d", number, address,
			MaxReplicaID)
	}
	n, err = ParseNode("replica@" + address)
	if err != nil {
		return n, fmt.Errorf("%w: write a list like kv1,kv2,kv3", err)
	}
	if switchMAC.MatchString(n.Address) {
		return n, fmt.Errorf("%s would be a host name: write a MAC with colons", address)
	}
	n.ID, n.Roles = uint16(parsed), Replica|Client
	for _, other := range f.Nodes {
		if other.ID == n.ID {
			return n, fmt.Errorf("%s has id %d, which is taken: write ID=%[1]s", address, n.ID)
		}
		if other.MAC.IsZero() != n.MAC.IsZero() {
			return n, errors.New("MACs and other addresses are mixed: write only MACs for raw " +
				"Ethernet, or none for UDP")
		}
	}
	return n, nil
}

// reserveClients marks the file for bootstrap, and adds the clients that it does not name.
func (f *File) reserveClients() {
	f.bootstraps = true
	for id := uint16(MaxReplicaID + 1); id <= MaxReplicaID+reservedClients; id++ {
		if !slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.ID == id }) {
			f.Nodes = append(f.Nodes, NewNode(id, Client))
		}
	}
}

// isReserved reports whether reserveClients would add n.
func (f *File) isReserved(n Node) bool {
	return f.Cluster == 0 && n.ID > MaxReplicaID && n.ID <= MaxReplicaID+reservedClients &&
		n.isUnlisted()
}

// findClient is Find for a client of a cluster that bootstraps itself.
func (f *File) findClient(number uint16) (Node, error) {
	for _, id := range []uint16{number, MaxReplicaID + number} {
		n, err := f.Node(id)
		if err == nil && n.Roles == Client {
			return n, nil
		}
	}
	return Node{}, &Error{File: f.Name, Text: fmt.Sprintf(
		"no client %d: choose one from 1 to %d that no other client uses", number, reservedClients)}
}

// literal matches the TOML values that need no quotes: numbers, booleans, lists and quoted text.
var literal = regexp.MustCompile(`^(\d+|0x[[:xdigit:]]+|true|false|[\["].*)$`)

// Set changes a setting. It takes KEY=VALUE, with a key of a cluster.toml or of its table [timing]:
// "window=4096", "lease=1s". Text needs no quotes. Call Validate afterwards.
func (f *File) Set(setting string) error {
	key, value, ok := strings.Cut(setting, "=")
	if timingKeys()[key] {
		key = "timing." + key
	}
	if !ok || key == "cluster" || strings.HasPrefix(key, "node") {
		return fmt.Errorf("--set %s: want KEY=VALUE, with a setting that `wirepaxos cluster new` "+
			"prints, such as window=4096", setting)
	}
	if !literal.MatchString(value) || strings.HasPrefix(key, "timing.") && value[0] != '"' {
		value = strconv.Quote(value)
	}
	name, lines := f.Name, f.lines
	defer func() { f.Name, f.lines = name, lines }()
	text, d := []byte(key+" = "+value), document{File: f}
	err := f.readKeys(text)
	if err == nil {
		err = toml.Unmarshal(text, &d)
		if err != nil {
			err = f.tomlError(err)
		}
	}
	if err == nil {
		err = d.read()
	}
	f.namesStorage = f.namesStorage || strings.TrimSpace(key) == "storage"
	var fault *Error
	if errors.As(err, &fault) {
		fault.File, fault.Line = "--set "+setting, 0
	}
	return err
}

// encodeShort is Encode for a cluster that is not bootstrapped yet. It leaves out all defaults.
func (f *File) encodeShort() []byte {
	text := fmt.Appendf(nil, "cluster = %q # \"wirepaxos admin bootstrap\" begins the cluster\n",
		autoID)
	plain := defaults()
	for _, s := range f.settings() {
		same := func(d setting) bool { return d.key == s.key && d.value == s.value }
		// During an upgrade from 0.10.0, nodes with another default for encrypt read the file.
		if s.key == "encrypt" || !slices.ContainsFunc(plain.settings(), same) {
			text = fmt.Appendf(text, "%s = %s\n", s.key, s.value)
		}
	}
	for i, t := range f.Timing.fields() {
		if *t.value != *plain.Timing.fields()[i].value {
			text = fmt.Appendf(text, "timing.%s = %q\n", t.key, *t.value)
		}
	}
	return text
}

// Bootstraps reports whether the replicas bootstrap the cluster, as after FromPeers.
func (f *File) Bootstraps() bool { return f.bootstraps }

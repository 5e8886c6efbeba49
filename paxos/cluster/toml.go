package cluster

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	toml "github.com/pelletier/go-toml/v2"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/statefile"
)

// document is what go-toml decodes a cluster.toml into. Its fields take precedence over those of
// File, and are for keys whose form differs from the File's.
type document struct {
	*File
	Cluster   string
	Groups    any // how many, or a list of ids
	Multicast scalar
	Retired   []string // ID=IDENTITY
	Timing    map[string]string
	Nodes     []nodeTable `toml:"node"`
}

// nodeTable is one [[node]], as document is for the file.
type nodeTable struct {
	Node
	Roles    []string
	Identity string
	MAC      string
	IP       string
	Core     *int
	Endpoint scalar
}

// scalar is the text of a string, a number or a boolean.
type scalar string

// UnmarshalText is what go-toml calls for a value that is not a string.
func (s *scalar) UnmarshalText(text []byte) error {
	*s = scalar(text)
	return nil
}

// parseTOML reads a cluster.toml: readKeys checks the keys, go-toml the types, read the form of
// each value, and Validate the file as a whole.
// ParseTOML is Parse for what Encode has written.
func ParseTOML(name string, data []byte) (*File, error) {
	f := defaults()
	f.Name = name
	d := document{File: f}
	if err := f.readKeys(data); err != nil {
		return nil, err
	}
	if err := toml.Unmarshal(data, &d); err != nil {
		return nil, f.tomlError(err)
	}
	if err := d.read(); err != nil {
		return nil, err
	}
	if err := f.Validate(); err != nil {
		return nil, err
	}
	return f, nil
}

// tomlError turns an error of go-toml into one line that says what to write.
func (f *File) tomlError(err error) error {
	var at *toml.DecodeError
	if !errors.As(err, &at) {
		return &Error{File: f.Name, Line: 1, Text: "not TOML: " + oneLine(err)}
	}
	line, _ := at.Position()
	text, key := oneLine(at), ""
	if path := at.Key(); len(path) > 0 {
		key = path[len(path)-1]
	}
	switch {
	case strings.HasPrefix(text, "cannot "), strings.Contains(text, " cannot be stored in "):
		text = fmt.Sprintf("%s cannot have this value: write %s", key, f.allowed(key))
	default:
		text = "not TOML: " + text + ": correct the line"
	}
	return &Error{File: f.Name, Line: line, Text: text}
}

// allowed says which values a key takes.
func (f *File) allowed(key string) string {
	for _, s := range f.settings() {
		if s.key == key {
			return s.allowed
		}
	}
	switch key {
	case "id":
		return fmt.Sprintf("1 to %d", paxos.MaxNodes-1)
	case "port":
		return "1 to 65535"
	case "queue", "core":
		return "0 to 1023"
	case "queues", "ports", "cores", "ethertypes", "firsts":
		return "a list of numbers, one for each group"
	case "roles":
		return `a list such as ["acceptor"]`
	case "retired":
		return `a list of "ID=IDENTITY"`
	case "timing":
		return "a table [timing]"
	case "node":
		return "tables [[node]]"
	}
	return "text in quotes"
}

// oneLine returns the message of a go-toml error without the package's name and line breaks.
func oneLine(err error) string {
	return strings.Join(strings.Fields(strings.TrimPrefix(err.Error(), "toml: ")), " ")
}

// read moves the document's own fields into the File.
func (d *document) read() (err error) {
	f := d.File
	if d.Cluster != "" && d.Cluster != autoID {
		f.Cluster, err = parseID(d.Cluster)
		if err != nil {
			return f.fault("cluster", "cluster %v", err)
		}
	}
	if d.Multicast != "" {
		if err := f.SetMulticast(string(d.Multicast)); err != nil {
			return f.fault("multicast", "%v", err)
		}
	}
	if err := f.readGroups(d.Groups); err != nil {
		return f.fault("groups", "%v", err)
	}
	if len(f.EtherTypes) > 0 && f.lines["ethertype"] == 0 {
		f.EtherType = f.EtherTypes[0]
	}
	if len(f.Firsts) > 0 && f.lines["first"] == 0 {
		f.First = f.Firsts[0]
	}
	for _, t := range f.Timing.fields() {
		if text, ok := d.Timing[t.key]; ok {
			*t.value, err = time.ParseDuration(text)
			if err != nil {
				return f.fault("timing."+t.key, "%s %q is not a duration: write one like \"10ms\"",
					t.key, text)
			}
		}
	}
	if len(d.Nodes) > 0 && f.lines["node[0]"] == 0 {
		return f.fault("node", "[node] is one table: write [[node]], with two brackets")
	}
	for i := range d.Nodes {
		n, err := d.Nodes[i].read(f, fmt.Sprintf("node[%d]", i))
		if err != nil {
			return err
		}
		f.Nodes = append(f.Nodes, n)
	}
	if d.Cluster == autoID {
		f.reserveClients()
	}
	return f.readRetired(d.Retired)
}

// readRetired reads the key retired, which only the copy of the file in a state directory has.
func (f *File) readRetired(list []string) error {
	for _, item := range list {
		number, digits, _ := strings.Cut(item, "=")
		id, err := strconv.ParseUint(number, 10, 6)
		identity, ok := statefile.ParseBits(digits)
		if err != nil || id == 0 || !ok || f.Cluster == 0 ||
			len(f.FirstAcceptors()) >= paxos.MaxAcceptors {
			return f.fault("retired", "retired has %q: leave the line as the node wrote it", item)
		}
		f.Retired = append(f.Retired, Node{ID: uint16(id), Roles: Acceptor, Identity: identity})
	}
	return nil
}

// readGroups reads the key groups: how many there are from Group on, or a list of their ids.
func (f *File) readGroups(value any) error {
	var groups []uint16
	switch v := value.(type) {
	case nil:
		return nil
	case int64:
		if v < 1 || v > MaxGroups || int64(f.Group)+v-1 > 0xFFFF {
			return fmt.Errorf("groups %d from group %d on: write 1 to %d, and none above 65535", v,
				f.Group, MaxGroups)
		}
		groups = GroupsFrom(f.Group, int(v))
	case []any:
		if f.lines["group"] != 0 {
			return errors.New("group and groups are both there: write one of them")
		}
		for _, id := range v {
			id, ok := id.(int64)
			if !ok || id < 1 || id > 0xFFFF {
				return errors.New("groups has something that is no id: write ids from 1 to 65535")
			}
			groups = append(groups, uint16(id))
		}
	}
	if len(groups) == 0 {
		return errors.New("groups is wrong: write how many there are, or a list of their ids")
	}
	f.Group = groups[0]
	if len(groups) > 1 {
		f.Groups = groups
	}
	return nil
}

// read returns the node that the table describes.
func (t *nodeTable) read(f *File, at string) (n Node, err error) {
	n = t.Node
	n.at, n.Core, n.Endpoint = at, dataplane.NoCore, string(t.Endpoint)
	for _, name := range t.Roles {
		role, err := ParseRole(name)
		if err == nil && n.Roles&role != 0 {
			err = fmt.Errorf("role %q is there twice: take one out", name)
		}
		if err != nil {
			return n, f.NodeError(n, "roles", "%v", err)
		}
		n.Roles |= role
	}
	if t.Identity != "" {
		n.Identity, err = parseID(t.Identity)
		if err != nil {
			return n, f.NodeError(n, "identity", "identity %v", err)
		}
	}
	if t.MAC != "" {
		n.MAC, err = ParseMAC(t.MAC)
		if err != nil {
			return n, f.NodeError(n, "mac", "%v", err)
		}
	}
	if t.IP != "" {
		n.IP, n.Address, err = parseHost(t.IP)
		if err != nil {
			return n, f.NodeError(n, "ip", "%v", err)
		}
	}
	if t.Core != nil {
		n.Core = *t.Core
	}
	// An omitted queue, port or core is the first of its list. checkList compares a given one.
	if len(n.Queues) > 0 && f.lines[at+".queue"] == 0 {
		n.Queue = n.Queues[0]
	}
	if len(n.Ports) > 0 && f.lines[at+".port"] == 0 {
		n.Port = n.Ports[0]
	}
	if len(n.Cores) > 0 && t.Core == nil {
		n.Core = n.Cores[0]
	}
	return n, nil
}

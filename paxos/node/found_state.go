package node

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"strings"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/crc32c"
	"wirepaxos/paxos/internal/found"
)

// pinnedSetting is a setting that founders must have alike, and that later nodes learn.
type pinnedSetting struct {
	key   string
	field any // points into a cluster.File
}

func pinnedSettings(f *cluster.File) []pinnedSetting {
	return []pinnedSetting{{"storage", &f.Storage}, {"window", &f.Window},
		{"distance", &f.Distance}, {"max_value", &f.MaxValue}, {"sessions", &f.Sessions},
		{"session_idle", &f.SessionIdle}, {"group", &f.Group}, {"groups", &f.Groups},
		{"first", &f.First}, {"firsts", &f.Firsts}}
}

func settingsOf(f *cluster.File) (settings []string) {
	for _, s := range pinnedSettings(f) {
		value, _ := json.Marshal(s.field) // numbers, words and lists of numbers
		settings = append(settings, s.key+"="+string(value))
	}
	return settings
}

// listOf returns the replicas and the settings of a file without a cluster id.
func listOf(f *cluster.File) (found.Charter, error) {
	list := found.Charter{Settings: settingsOf(f)}
	for _, n := range f.Nodes {
		if n.Roles != cluster.Client && (!n.Roles.Has(cluster.Replica) || n.Spare) {
			return list, f.NodeError(n, "roles", "a cluster without an id has only replicas and "+
				"clients, and no spares: make it a replica, or write a file with identities")
		}
	}
	for _, n := range f.Acceptors() {
		address := addressOf(f, n)
		if list.At(address).ID != 0 {
			return list, f.NodeError(n, "", "%s is listed twice: give each replica its own",
				address)
		}
		list.Servers = append(list.Servers, found.Server{ID: n.ID, Address: address})
	}
	return list, nil
}

// addressOf returns the address of a node as cluster.ParseNode reads it.
func addressOf(f *cluster.File, n cluster.Node) string {
	if f.LinkLayer() == cluster.LinkEthernet {
		return n.MAC.String()
	}
	return net.JoinHostPort(n.Advertised(), fmt.Sprint(cmp.Or(n.Port, f.UDPPort)))
}

// complete returns a copy of the file with cluster id, settings, ids and identities of a charter.
// A founder that has left the list stays an acceptor, since the first membership names it. A client
// takes all servers of the charter, also those that its list lacks, if a file can have so many.
func complete(given *cluster.File, list, c found.Charter, client bool) (*cluster.File, error) {
	f := *given
	f.Cluster, f.Groups, f.Firsts, f.Nodes = c.Cluster, nil, nil, nil
	for _, setting := range c.Settings {
		key, value, _ := strings.Cut(setting, "=")
		for _, s := range pinnedSettings(&f) {
			if s.key == key && json.Unmarshal([]byte(value), s.field) != nil {
				return nil, fmt.Errorf("this release cannot read the cluster's %s", setting)
			}
		}
	}
	for _, server := range c.Servers {
		n, err := given.Node(list.At(server.Address).ID)
		if err != nil {
			n, err = cluster.ParseNode("replica@" + server.Address)
			if err != nil {
				return nil, fmt.Errorf("node %d of the cluster: %w", server.ID, err)
			}
			n.Roles |= cluster.Client
			if !client || len(c.Servers) > cluster.MaxAcceptors {
				n.Roles = cluster.Acceptor
			}
		}
		n.ID, n.Identity, n.Spare = server.ID, server.Identity, server.Identity == 0
		if !n.Spare || n.Roles != cluster.Acceptor {
			f.Nodes = append(f.Nodes, n)
		}
	}
	for _, n := range given.Nodes {
		if n.Roles == cluster.Client {
			f.Nodes = append(f.Nodes, n)
		}
	}
	return &f, f.Validate()
}

// pin is the file founded.pin of a state directory: an encoded found.Status and its checksum.
type pin struct {
	*cluster.State
	identity uint64 // that the directory has; 0: none yet
}

const pinSum = "crc32c=0x%08x\n"

// openPin locks the file and reads it. The status is nil at a first start.
func openPin(dir string) (*pin, *found.Status, error) {
	state, err := cluster.OpenFounded(dir)
	if err != nil {
		return nil, nil, err
	}
	p := &pin{State: state}
	kept, err := p.load()
	if err != nil {
		p.Close()
		return nil, nil, fmt.Errorf("state directory %s: %w", dir, err)
	}
	if kept != nil {
		p.identity = kept.Identity
	}
	return p, kept, nil
}

func (p *pin) load() (*found.Status, error) {
	data, err := p.read("pin")
	if errors.Is(err, fs.ErrNotExist) {
		logs, err := cluster.Logs(p.Dir())
		if len(logs) > 0 {
			err = fmt.Errorf("it has the log of a cluster (%s.*) but no founded.pin: start it with "+
				"that cluster's file (--config), or name an empty directory", logs[0])
		}
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: let this user read it", err)
	}
	text := data[:max(0, bytes.LastIndex(data, []byte("crc32c=")))]
	status, err := found.Parse(text)
	if err != nil || string(data[len(text):]) != fmt.Sprintf(pinSum, crc32c.Update(0, text)) {
		return nil, errors.New("founded.pin is damaged, or of a later release: empty the directory, " +
			"and the others let this node back in while they are a majority")
	}
	return &status, nil
}

// keep puts a status on disk, and its identity before it. A client has a nil pin and keeps nothing.
func (p *pin) keep(s found.Status) error {
	if p == nil {
		return nil
	}
	text := s.Encode()
	if len(text) > found.MaxStatus {
		return fmt.Errorf("the addresses of the replicas are %d bytes too long for a frame: use "+
			"shorter names", len(text)-found.MaxStatus)
	}
	if p.identity != s.Identity {
		err := p.KeepIdentity(s.Identity)
		if err != nil {
			return err
		}
		p.identity = s.Identity
	}
	return p.replace("pin", fmt.Appendf(text, pinSum, crc32c.Update(0, text)))
}

func (p *pin) read(ending string) ([]byte, error) {
	file, err := p.Open(ending)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, cluster.MaxFileBytes))
}

// replace writes a file unless it has that content. So a node restarts on a disk that is full.
func (p *pin) replace(ending string, data []byte) error {
	old, _ := p.read(ending)
	if bytes.Equal(old, data) {
		return nil
	}
	return p.Replace(ending, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

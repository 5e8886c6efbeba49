package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
)

// Pin is a node's persistent bootstrap state: a bootstrap.Status and a checksum. It is in the file
// founded.pin until the node's state record takes it over.
type Pin struct {
	*statedir.State
	identity uint64 // stored in the directory; 0: none yet
	isEmpty  bool   // the directory had no cluster, and this process has pinned none
}

const pinSum = "crc32c=0x%08x\n"

// ErrNoPin is in the error of OpenPin for a directory whose node was started from a cluster file.
var ErrNoPin = errors.New("no founded.pin")

// ErrArrived is in the error about a directory that has got a cluster's state from elsewhere.
var ErrArrived = errors.New("the state of a cluster was copied into it")

// OpenPin locks the pin and reads it. The status is nil at a first start, and if it was lost with
// the state record: see Lost.
func OpenPin(dir string) (*Pin, *bootstrap.Status, error) {
	state, err := statedir.OpenFounded(dir)
	if err != nil {
		return nil, nil, err
	}
	return ReadPin(state)
}

// ReadPin is OpenPin for the files of State.Founded, which may be on a simulated disk. After an
// error it closes them.
func ReadPin(state *statedir.State) (*Pin, *bootstrap.Status, error) {
	p := &Pin{State: state}
	saved, err := p.load()
	if err != nil {
		p.Close()
		return nil, nil, fmt.Errorf("state directory %s: %w", p.Dir(), err)
	}
	if saved != nil {
		p.identity = saved.Identity
	}
	p.isEmpty = saved == nil || saved.Phase < bootstrap.Pinned
	return p, saved, nil
}

func (p *Pin) load() (*bootstrap.Status, error) {
	data, err := p.read("pin")
	if errors.Is(err, fs.ErrNotExist) {
		logs, err := statedir.LogsOn(p.Disk(), p.Dir())
		if len(logs) > 0 && !p.Lost() {
			err = fmt.Errorf("it has the log of a cluster (%s.*) but %w: start it with that "+
				"cluster's file (--config), or name an empty directory", logs[0], ErrNoPin)
		}
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	text := data[:max(0, bytes.LastIndex(data, []byte("crc32c=")))]
	status, err := bootstrap.Parse(text)
	if err != nil || string(data[len(text):]) != fmt.Sprintf(pinSum, crc32c.Update(0, text)) {
		return nil, errors.New("founded.pin is damaged, or of a later release: install the " +
			"release that wrote it. Otherwise, if a majority of the others runs, empty the " +
			"directory: this node then rejoins")
	}
	return &status, nil
}

// Check returns an error if an empty directory is no longer that: a volume was mounted on it, or a
// node's state was copied into it (ErrArrived). The node must then neither found nor join.
func (p *Pin) Check() error {
	if p == nil || !p.isEmpty {
		return nil
	}
	if p.CheckLock() != nil {
		return fmt.Errorf("state directory %s was mounted, replaced or deleted while the node "+
			"waited: start the node again", p.Dir())
	}
	kept, _ := p.load() // a write reports a failing disk
	if kept != nil && kept.Phase >= bootstrap.Pinned {
		return fmt.Errorf("state directory %s: %w: restart the node once the copy is complete",
			p.Dir(), ErrArrived)
	}
	return nil
}

// Save persists the status's identity and then the status. A client has a nil Pin and saves
// nothing.
func (p *Pin) Save(s bootstrap.Status) error {
	if p == nil {
		return nil
	}
	text := s.Encode()
	if len(text) > bootstrap.MaxStatus {
		return fmt.Errorf("the addresses of the replicas are %d bytes too long for a frame: use "+
			"shorter names", len(text)-bootstrap.MaxStatus)
	}
	if err := p.Check(); err != nil {
		return err
	}
	p.isEmpty = p.isEmpty && s.Phase < bootstrap.Pinned
	if p.identity != s.Identity {
		err := p.KeepIdentity(s.Identity)
		if err != nil {
			return err
		}
		p.identity = s.Identity
	}
	return p.Update("pin", fmt.Appendf(text, pinSum, crc32c.Update(0, text)))
}

func (p *Pin) read(ending string) ([]byte, error) {
	file, err := p.Open(ending)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, cluster.MaxFileBytes))
}

// Update replaces a file only if its content differs, so that a node can restart on a full disk.
func (p *Pin) Update(ending string, data []byte) error {
	old, _ := p.read(ending)
	if bytes.Equal(old, data) {
		return nil
	}
	return p.Replace(ending, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// RelistFile gives the nodes of s to the copy of the cluster file in a state directory, which a
// disaster recovery starts from. If that copy is missing, the next start writes it.
func RelistFile(state *statedir.State, s bootstrap.Status) error {
	p := &Pin{State: state.Founded()}
	text, err := p.read("toml")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	f, _, err := cluster.Parse("founded.toml", text)
	if err == nil {
		f, err = config.Relist(f, bootstrap.Charter{Servers: config.Servers(f)}, s)
	}
	if err != nil {
		return err
	}
	return p.Update("toml", f.Encode())
}

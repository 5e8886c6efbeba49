// Package backup is the file that holds the state of a cluster at one instance.
//
// A node freezes its state, and sends the file over its control socket (node.AnswerBackup). Fetch
// receives it, and disaster recovery makes a new cluster of it. The file has a Manifest, and then
// the checkpoint of each group as a snapshot has it. wal/FORMAT.md, "A backup".
package backup

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/wal"
)

const (
	kind     = "wirepaxos backup "
	magic    = kind + "1\n"
	sumLine  = "crc32c=0x%08x\n"
	maxLine  = 1 << 16
	timeForm = "2006-01-02 15:04:05 MST"
)

// Manifest describes a backup.
type Manifest struct {
	Cluster uint64    `json:"cluster,string"`
	Node    uint16    `json:"node"`
	Began   time.Time `json:"began"` // the backup has all writes that were answered before
	Release string    `json:"release"`

	Settings []string `json:"settings"`          // as config.Settings returns them
	Charter  string   `json:"charter,omitempty"` // of a cluster that runs with --peers
	Groups   []Group  `json:"groups"`

	headBytes int64 // in the file that it was read from
}

// Group describes the checkpoint of one group.
type Group struct {
	Group    uint16         `json:"group"`
	Instance paxos.Instance `json:"instance"` // the checkpoint has everything below
	Values   uint64         `json:"values"`
	Bytes    int64          `json:"bytes"`
	CRC32C   uint32         `json:"crc32c"`
}

// Write writes a group's checkpoint, and describes it. application may be nil.
func Write(w io.Writer, group uint16, s *paxos.LearnerState,
	application func(io.Writer) error) (Group, error) {
	var sum summer
	err := wal.WriteCheckpoint(io.MultiWriter(w, &sum), s, application)
	return Group{group, s.Instance, s.Values, sum.bytes, sum.crc}, err
}

type summer struct {
	bytes int64
	crc   uint32
}

func (s *summer) Write(b []byte) (int, error) {
	s.bytes += int64(len(b))
	s.crc = crc32c.Update(s.crc, b)
	return len(b), nil
}

// Head returns the bytes that precede the checkpoints.
func (m *Manifest) Head() []byte {
	text, _ := json.Marshal(m) // all its types can be encoded
	b := append(append([]byte(magic), text...), '\n')
	return fmt.Appendf(b, sumLine, crc32c.Update(0, b))
}

// Bytes returns the length of all checkpoints.
func (m *Manifest) Bytes() (n int64) {
	for _, g := range m.Groups {
		n += g.Bytes
	}
	return n
}

// Checkpoint returns that of group number i, in the file that Verify has read.
func (m *Manifest) Checkpoint(file io.ReaderAt, i int) *io.SectionReader {
	before := Manifest{Groups: m.Groups[:i]}
	return io.NewSectionReader(file, m.headBytes+before.Bytes(), m.Groups[i].Bytes)
}

func (m *Manifest) String() string {
	text := fmt.Sprintf("backup of cluster 0x%016x, made by node %d at %s, %.1f MB", m.Cluster,
		m.Node, m.Began.UTC().Format(timeForm), float64(m.Bytes())/1e6)
	for _, g := range m.Groups {
		text += fmt.Sprintf("; group %d has all below instance %d", g.Group, g.Instance)
	}
	return text
}

var (
	errCut     = errors.New("the backup is incomplete: it ends too early")
	errDamaged = errors.New("the backup is damaged")
)

// Verify reads a backup to its end. It fails unless every byte is right.
func Verify(from io.Reader) (*Manifest, error) {
	r := bufio.NewReaderSize(from, maxLine)
	m, err := readHead(r)
	if err != nil {
		return nil, err
	}
	for _, g := range m.Groups {
		var sum summer
		_, err := io.CopyN(&sum, r, g.Bytes)
		switch {
		case err == io.EOF:
			return nil, errCut
		case err != nil:
			return nil, err
		case sum.crc != g.CRC32C:
			return nil, fmt.Errorf("%w: the state of group %d has a wrong checksum", errDamaged,
				g.Group)
		}
	}
	if _, err := r.ReadByte(); err != io.EOF {
		return nil, cmp.Or(err, fmt.Errorf("%w: other bytes follow its end", errDamaged))
	}
	return m, nil
}

func readHead(r *bufio.Reader) (*Manifest, error) {
	var lines [3]string
	for i := range lines {
		line, err := r.ReadSlice('\n')
		lines[i] = string(line)
		switch {
		case err != nil && err != io.EOF && err != bufio.ErrBufferFull:
			return nil, err
		case i == 0 && !strings.HasPrefix(magic, lines[0]):
			return nil, errNoBackup(lines[0])
		case err == io.EOF:
			return nil, errCut
		}
	}
	m := &Manifest{headBytes: int64(len(lines[0]) + len(lines[1]) + len(lines[2]))}
	sum := crc32c.Update(0, []byte(lines[0]+lines[1]))
	if lines[2] != fmt.Sprintf(sumLine, sum) || json.Unmarshal([]byte(lines[1]), m) != nil ||
		len(m.Groups) == 0 {
		return nil, fmt.Errorf("%w: its description has a wrong checksum", errDamaged)
	}
	return m, nil
}

func errNoBackup(firstLine string) error {
	switch {
	case strings.HasSuffix(firstLine, "\r\n") && strings.HasPrefix(firstLine, kind):
		return fmt.Errorf("%w: its line ends were converted, so copy it as binary", errDamaged)
	case strings.HasPrefix(firstLine, kind):
		return errors.New("the backup is damaged, or of a later release")
	}
	return errors.New("it is no file of `admin backup`; unpack one that was compressed")
}

// Open opens and verifies a backup. The caller closes the file.
func Open(path string) (*os.File, *Manifest, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	m, err := Verify(file)
	if err != nil {
		file.Close()
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return file, m, nil
}

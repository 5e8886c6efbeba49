package recovery

import (
	"bytes"
	"io"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/checkpoint"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statefile"
	"wirepaxos/paxos/wal"
)

// badSectorDisk cannot read the third block of its one file.
type badSectorDisk struct {
	statefile.Disk
	file []byte
}

func (d badSectorDisk) Open(string) (io.ReadCloser, error) {
	return struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(d, 0, int64(len(d.file))), io.NopCloser(nil)}, nil
}

func (d badSectorDisk) ReadAt(b []byte, at int64) (int, error) {
	if at < 3*wal.BlockSize && at+int64(len(b)) > 2*wal.BlockSize {
		return 0, syscall.ENODATA
	}
	return bytes.NewReader(d.file).ReadAt(b, at)
}

// A recovery needs no --keep for a bad sector in a checkpoint, and the new cluster's copy is whole.
func TestCheckpointWithABadSector(t *testing.T) {
	head := checkpoint.Head{Members: wire.Membership{Epoch: wire.FirstEpoch},
		Level: paxos.Level{Library: wire.LevelParity}}
	var intact, copied bytes.Buffer
	err := wal.SaveCheckpoint(&intact, &paxos.LearnerState{Instance: 7, Sessions: head.Append(nil)},
		func(w io.Writer) error {
			_, err := io.WriteString(w, strings.Repeat("state", 5000))
			return err
		})
	if err != nil {
		t.Fatal(err)
	}
	f := &file{disk: badSectorDisk{file: intact.Bytes()}}
	if err := (&groupRecovery{dirs: &StateDirs{}}).checkReadable(f); err != nil || f.unreadable {
		t.Errorf("it is not readable: %v", err)
	}
	err = f.copyCheckpoint(&copied)
	if err != nil || !bytes.Equal(copied.Bytes(), intact.Bytes()) {
		t.Errorf("the copy differs: %v", err)
	}
}

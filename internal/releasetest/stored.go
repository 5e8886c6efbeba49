package releasetest

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// A stored log is an archive in a test's testdata. It has the state directories of the replicas,
// their cluster file if they had one, and the result that the program reported which wrote them.
const (
	ClusterFile = "cluster.toml"
	ResultFile  = "result.txt"
)

var record = flag.Bool("record", false, "write the stored logs of the selected tests anew")

// StoredLog unpacks the stored log with a name, and returns its folder and its result. With the
// flag -record it first calls write, which fills an empty folder and returns the result.
func StoredLog(t *testing.T, name string, write func(dir string) string) (dir, result string) {
	t.Helper()
	path := "testdata/" + name + ".tar.zst"
	if *record {
		dir = t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, ResultFile), []byte(write(dir)), 0o600))
		if t.Failed() {
			t.FailNow()
		}
		pack(t, dir, path)
	}
	archive, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("there is no stored log: %v. Write it with -run '%s$' -record", err, t.Name())
	}
	dir = t.TempDir()
	unpack(t, archive, dir)
	text, err := os.ReadFile(filepath.Join(dir, ResultFile))
	must(t, err)
	return dir, string(text)
}

func pack(t *testing.T, dir, path string) {
	var archive bytes.Buffer
	packer, err := zstd.NewWriter(&archive, zstd.WithEncoderLevel(zstd.SpeedBetterCompression))
	must(t, err)
	files := tar.NewWriter(packer)
	must(t, errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), packer.Close()))
	must(t, os.WriteFile(path, archive.Bytes(), 0o644))
}

func unpack(t *testing.T, archive []byte, dir string) {
	unpacker, err := zstd.NewReader(bytes.NewReader(archive))
	must(t, err)
	defer unpacker.Close()
	files := tar.NewReader(unpacker)
	for {
		header, err := files.Next()
		if err == io.EOF {
			return
		}
		must(t, err)
		path := filepath.Join(dir, header.Name)
		if header.Typeflag == tar.TypeDir {
			must(t, os.Mkdir(path, 0o700))
		} else {
			writeSparse(t, path, files, header.Size)
		}
	}
}

// writeSparse leaves holes for blocks of zeros, which are most of a log's segments.
func writeSparse(t *testing.T, path string, from io.Reader, size int64) {
	const blockSize = 64 << 10
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	must(t, err)
	block, zeros := make([]byte, blockSize), make([]byte, blockSize)
	for at := int64(0); at < size; at += blockSize {
		n, err := io.ReadFull(from, block[:min(blockSize, size-at)])
		must(t, err)
		if !bytes.Equal(block[:n], zeros[:n]) {
			_, err = file.WriteAt(block[:n], at)
			must(t, err)
		}
	}
	must(t, errors.Join(file.Truncate(size), file.Close()))
}

// identities has the contents of three identity files in the form that every release reads.
var identities = []struct{ id, checksum string }{
	{"8c39785e6417afd6", "ae0f1fff"},
	{"d8d95a940d7864c1", "26e5e61a"},
	{"d3c2b58d28a2bae0", "8d262296"},
}

// StateDir returns the state directory of a replica in the folder of a stored log.
func StateDir(dir string, node uint16) string {
	return filepath.Join(dir, fmt.Sprint("node", node))
}

// NewCluster writes a cluster file that every release reads, and the identities of its replicas. Up
// to three replicas listen on the loopback, from a port on. settings has further lines of the file.
func NewCluster(t *testing.T, dir string, replicas, port int, settings string) {
	text := `cluster = "0xb54e935055d3abe1"
transport = "udp"
storage = "wal"
window = 1024
` + settings
	for i, identity := range identities[:replicas] {
		text += fmt.Sprintf(`
[[node]]
id = %d
roles = ["replica", "client"]
identity = "0x%s"
ip = "127.0.0.1"
port = %d
`, i+1, identity.id, port+i)
		state := StateDir(dir, uint16(i+1))
		line := fmt.Appendf(nil, "wirepaxos identity version=1 id=0x%s value=1 crc32c=0x%s\n",
			identity.id, identity.checksum)
		must(t, os.Mkdir(state, 0o700))
		must(t, os.WriteFile(filepath.Join(state, identity.id+".identity"), line, 0o600))
	}
	must(t, os.WriteFile(filepath.Join(dir, ClusterFile), []byte(text), 0o600))
}

// BuildEdited builds the program in a folder of a release, after edit has changed its files.
func BuildEdited(t *testing.T, version, folder string, edit func(source string)) string {
	t.Helper()
	source := checkOut(t, version)
	edit(source)
	return compile(t, source, folder)
}

// Replace replaces a text that occurs once in a file.
func Replace(t *testing.T, path, was, is string) {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	if n := bytes.Count(text, []byte(was)); n != 1 {
		t.Fatalf("%s has %q %d times", path, was, n)
	}
	must(t, os.WriteFile(path, bytes.Replace(text, []byte(was), []byte(is), 1), 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

package storedtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/paxos/internal/core/wire"
)

// writers has a release with each library level. This tree writes the levels that have none.
var writers = map[uint32]string{0: "0.3.0", 1: "0.4.0", 2: "0.4.0", 3: "0.4.0", 4: "0.4.0",
	5: "0.5.0", 6: "0.7.0", 7: "0.8.0", 8: "0.10.0", 9: "0.11.0"}

const thisPackage = "paxos/replica/internal/storedtest"

// buildWriter returns a program in testdata, whose clusters rise to a level.
func buildWriter(t *testing.T, level uint32, name string) string {
	program := thisPackage + "/testdata/" + name
	version, isReleased := writers[level]
	if !isReleased {
		return systemtest.Program(t, program)
	}
	return releasetest.BuildEdited(t, version, program, func(source string) {
		must(t, os.CopyFS(filepath.Join(source, thisPackage), os.DirFS(".")))
		for later := level + 1; later <= wire.LibraryLevel; later++ {
			name := fmt.Sprintf("level%d.go", later)
			must(t, os.RemoveAll(filepath.Join(source, thisPackage, name)))
			must(t, os.RemoveAll(filepath.Join(source, program, name)))
		}
		if writers[level+1] == version { // the release would pass this level
			releasetest.Replace(t, filepath.Join(source, "paxos/internal/wire/level.go"),
				"const LibraryLevel = 4", fmt.Sprint("const LibraryLevel = ", level))
		}
	})
}

// record starts the writer three times on a new cluster in dir, and returns its last report. The
// second start raises the application's level, which puts the first run into a checkpoint.
func record(t *testing.T, level uint32, dir string) (report string) {
	steps := "large unfinished"
	if level >= wire.LevelEviction { // its release brought deadlines
		steps += " timers"
	}
	if level >= wire.LevelCalls {
		steps += " calls"
	}
	if level >= wire.LevelStreams {
		steps += " stream"
	}
	last := "plain"
	if level >= wire.LevelPartsExpire-1 {
		last += " stalled"
	}
	sessions := 16
	if level >= wire.LevelEviction {
		sessions = 2 // the replica and the plain client fill the table
		last += " evicting"
	}
	maxValue := 256
	if level >= wire.LevelLongCalls {
		maxValue = 1280 // the parts of remote commands exceed a packet
	}
	port := reservePorts(t)
	releasetest.NewCluster(t, dir, 1, port,
		fmt.Sprintf(settings, maxValue, sessions, port+1, port+2))
	key := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(key, []byte("send cluster:"+strings.Repeat("5a", 32)+"\n"), 0o600))
	writer := buildWriter(t, level, "write")
	for _, run := range []string{"0 " + steps, "1", "1 " + steps + " " + last} {
		args := []string{filepath.Join(dir, releasetest.ClusterFile), key,
			releasetest.StateDir(dir, 1)}
		args = append(args, strings.Fields(run)...)
		cmd := exec.CommandContext(t.Context(), writer, args...)
		cmd.Env = append(cmd.Environ(), "TMPDIR="+t.TempDir())
		report = string(buildtest.Run(t, cmd))
	}
	t.Log("the writer reports:\n" + report)
	return report
}

// settings makes the parts of a command small, and adds two clients.
const settings = `max_value = %d
sessions = %d
[[node]]
id = 2
roles = ["client"]
ip = "127.0.0.1"
port = %d
[[node]]
id = 3
roles = ["client"]
ip = "127.0.0.1"
port = %d
`

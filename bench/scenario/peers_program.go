package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"wirepaxos/bench/rig"
)

// The program that runs the peers, and where its sources lie in a checkout.
const (
	peersProgram = "wirepaxos-peers"
	peersSources = "bench/peers"
)

// builtPeers is the program's path: as named, or beside our own program, or "".
func builtPeers(named string) (string, error) {
	if named != "" {
		if !isProgram(named) {
			return "", fmt.Errorf("--binary %s is no program: `make peers` builds bin/%s", named,
				peersProgram)
		}
		return filepath.Abs(named)
	}
	return beside(peersProgram), nil
}

// beside returns the path of a program in the directory of our own, or "".
func beside(name string) string {
	self, err := os.Executable()
	if path := filepath.Join(filepath.Dir(self), name); err == nil && isProgram(path) {
		return path
	}
	return ""
}

// findPeers is builtPeers, but builds a program that is not there from its sources.
func findPeers(ctx context.Context, named string, to io.Writer) (string, error) {
	if program, err := builtPeers(named); program != "" || err != nil {
		return program, err
	}
	tree, err := sourceTree()
	if err != nil {
		return "", fmt.Errorf("%s is not beside this program, and %w: build it with "+
			"`make peers` in a checkout, or name it with --binary", peersProgram, err)
	}
	return buildPeers(ctx, filepath.Join(tree, peersSources), to)
}

func isProgram(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}

// buildPeers builds the program in the user's cache directory. Go's build cache makes repeated
// builds cheap.
func buildPeers(ctx context.Context, sources string, to io.Writer) (string, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf(
			"%s has to be built and go is not on PATH: build it elsewhere with `make peers` and name it with --binary",
			peersProgram)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("%w: build it with `make peers` and name it with --binary", err)
	}
	program := filepath.Join(cache, "wirepaxos", peersProgram)
	fmt.Fprintf(to, "Building %s from %s as %s; the first time takes some minutes.\n", peersProgram,
		sources, program)
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return "", err
	}
	if _, err := rig.Run(ctx, sources, "go", "build", "-trimpath", "-o", program, "."); err != nil {
		return "", fmt.Errorf("%s cannot be built: its modules must be at hand or be fetched: %w",
			peersProgram, err)
	}
	return program, nil
}

// listedPeer is a peer as the program lists it.
type listedPeer struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	System  string `json:"system"`
	Missing string `json:"missing"`
	Durable string `json:"durable"`
	TLS     bool   `json:"tls"`
}

func listPeers(ctx context.Context, program string) (list []listedPeer, err error) {
	text, err := rig.Run(ctx, "", program, "list")
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil || len(list) == 0 {
		return nil, fmt.Errorf(
			"%s does not list its peers (%w): is it the program that `make peers` builds?",
			program, err)
	}
	return list, nil
}

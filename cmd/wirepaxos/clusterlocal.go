package main

import (
	"fmt"
	"os"
	"path/filepath"

	"wirepaxos/cmd/internal/peers"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// printLocal prints a cluster file for this machine to standard output. The commands that start the
// cluster go to standard error, so that the file can be redirected.
func printLocal(replicas int, source *peers.Flags) error {
	if replicas < 1 || replicas > paxos.MaxAcceptors {
		return fmt.Errorf("--local %d: want 1 to %d replicas", replicas, paxos.MaxAcceptors)
	}
	f, err := cluster.LocalFile(replicas)
	if err != nil {
		return err
	}
	f.Storage = cluster.StorageWAL
	if err := source.Apply(f); err != nil {
		return err
	}
	path, err := outputPath()
	if err != nil {
		return err
	}
	state := cluster.LocalState(path)
	if err := f.KeepIdentities(state); err != nil {
		return err
	}
	if _, err := os.Stdout.Write(f.Encode()); err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	_, err = os.Stderr.WriteString(cluster.StartText(f, program, path, state))
	return err
}

// outputPath returns the file that standard output is redirected to, or else cluster.toml here.
func outputPath() (string, error) {
	if info, err := os.Stdout.Stat(); err == nil && info.Mode().IsRegular() {
		if path, err := os.Readlink("/proc/self/fd/1"); err == nil {
			return path, nil
		}
	}
	return filepath.Abs("cluster.toml")
}

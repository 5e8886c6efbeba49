package sockets

import (
	"fmt"
	"hash/fnv"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"wirepaxos/paxos/host"
)

// AddFlag adds --control.
func AddFlag(c *cobra.Command) {
	c.Flags().String("control", "", `Unix socket for the commands "admin" and "top", `+
		"or "+None+" (default: in /tmp/"+userPrefix+"UID, or in $"+Variable+")")
}

// Open opens the socket that a command's --control names. Without that flag, and if byDefault is
// set, it opens the default one, or warns that it cannot.
func Open(c *cobra.Command, byDefault bool) (*host.Socket, error) {
	flag := c.Flags().Lookup("control")
	switch path := flag.Value.String(); {
	case path != "" && path != None:
		return host.Reserve(path)
	case flag.Changed || !byDefault || os.Getenv(Variable) == None:
		return host.Reserve("")
	}
	var reasons []string
	for _, dir := range ownDirs() {
		s, err := reserveIn(dir, c)
		if err == nil {
			return s, nil
		}
		reasons = append(reasons, err.Error())
	}
	slog.Warn(fmt.Sprintf("this node has no control socket, so `%s admin` cannot reach it: %s: "+
		"name one with --control", c.Root().Name(), strings.Join(reasons, "; ")))
	return host.Reserve("")
}

// maxPath is the length limit of a socket's path. The kernel's field also holds a final zero.
const maxPath = len(unix.RawSockaddrUnix{}.Path) - 1

// reserveIn opens the default socket in a directory.
func reserveIn(dir string, c *cobra.Command) (*host.Socket, error) {
	if len(filepath.Join(dir, name(c, 0))) > maxPath {
		return nil, fmt.Errorf("%s is too long for a socket's path, which has at most %d bytes",
			dir, maxPath)
	}
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	unlock, held := lock(dir, 200)
	defer unlock()
	if held {
		removeStale(dir)
	}
	for try := 0; ; try++ { // nodes in containers may share the directory and all flags
		path := filepath.Join(dir, name(c, try))
		if _, err := os.Lstat(path); err != nil {
			return host.Reserve(path)
		}
	}
}

var firstID = regexp.MustCompile(`^[1-9]\d*`)

// name returns the name of a node's default socket. It is the same after a restart, so that "top"
// and the labels of metrics follow the node.
func name(c *cobra.Command, try int) string {
	flag := func(name string) string {
		if f := c.Flags().Lookup(name); f != nil {
			return f.Value.String()
		}
		return ""
	}
	state, _ := filepath.Abs(flag("state-dir")) // at worst the name is taken, and another is tried
	hash := fnv.New32a()
	fmt.Fprintln(hash, state, flag("id"), flag("group"), try)
	prefix := strings.TrimSuffix(c.Root().Name()+"-"+firstID.FindString(flag("id")), "-")
	return fmt.Sprintf("%s-%06x.sock", prefix, hash.Sum32()>>8)
}

package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"wirepaxos/paxos/cluster"
)

// Check returns the error that Run would have for the options of clients: addresses, password and
// certificate. Call it before a replica waits for its cluster.
func (o Options) Check(ctx context.Context) error {
	o.Warn = func(string, ...any) {} // Run repeats them
	files := o
	if isPipe(o.PasswordFile) {
		files.PasswordFile = ""
	}
	if isPipe(o.Cert) || isPipe(o.Key) {
		files.Cert, files.Key = "", ""
	}
	c := Config{secrets: &secrets{}}
	if err := files.prepare(ctx, c.secrets); err != nil {
		return err
	}
	_, err := o.listenAll(&c, tryAddress)
	return err
}

// isPipe reports whether a file may give its content only once, as /dev/stdin does.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// prepare checks the options that need no port, and reads the secrets.
func (o *Options) prepare(ctx context.Context, s *secrets) error {
	if o.VerifyEvery != 0 && o.VerifyEvery < time.Second {
		return fmt.Errorf("--verify-every %v: want at least 1s, or 0", o.VerifyEvery)
	}
	if err := s.read(ctx, o); err != nil {
		return err
	}
	isOpen := o.KeyFile == "" && o.File.Transport != cluster.TransportMem
	if o.PasswordFile != "" && isOpen && !o.Insecure {
		return errors.New("a key is missing, so anybody who reaches the replicas' own ports " +
			"could bypass the password: make one with `paxoskv key new FILE`, and give that file " +
			"to all replicas with --key. If this store runs without a key already, add " +
			`--insecure, and then see "A first key" in operations.md`)
	}
	return nil
}

// tryAddress fails where net.Listen does, and returns no listener. It only binds a socket, so that
// no client can connect to a port that closes again.
func tryAddress(network, address string) (net.Listener, error) {
	errBound := errors.New("bound")
	config := net.ListenConfig{Control: func(network, address string, c syscall.RawConn) error {
		at, err := net.ResolveTCPAddr(network, address)
		if err != nil || at.Zone != "" {
			return errBound // Run tries it
		}
		six := &syscall.SockaddrInet6{Port: at.Port}
		to := syscall.Sockaddr(six)
		if network == "tcp4" {
			four := &syscall.SockaddrInet4{Port: at.Port}
			copy(four.Addr[:], at.IP.To4())
			to = four
		} else if !at.IP.IsUnspecified() {
			copy(six.Addr[:], at.IP)
		}
		_ = c.Control(func(fd uintptr) { err = syscall.Bind(int(fd), to) }) // it is open
		return cmp.Or(err, errBound)
	}}
	_, err := config.Listen(context.Background(), network, address)
	if !errors.Is(err, errBound) {
		return nil, err
	}
	return nil, nil
}

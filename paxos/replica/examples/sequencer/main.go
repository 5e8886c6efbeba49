// Sequencer hands out the numbers 1, 2, 3 and so on, each once and without a gap. It is an example
// of a state machine with remote clients.
//
//	(umask 077; wirepaxos key new > cluster.key)
//	wirepaxos key caller cluster.key > caller.key
//	sequencer -peers a,b,c -key cluster.key -state-dir DIR    # on a, b and c; once with -bootstrap
//	sequencer -peers a,b,c -key caller.key -take 5            # anywhere: prints five numbers
//	sequencer -peers a,b,c -key caller.key -last              # anywhere: prints the last one
package main

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"syscall"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/replica"
)

// sequencer is the state machine. Every command takes the next number.
type sequencer struct {
	last   uint64
	result [8]byte
}

func (s *sequencer) Apply(replica.Command) []byte {
	s.last++
	return binary.BigEndian.AppendUint64(s.result[:0], s.last) // the replica copies it
}

// Query returns the last number, and takes none.
func (s *sequencer) Query([]byte) []byte {
	return binary.BigEndian.AppendUint64(s.result[:0], s.last)
}

// IsShort lets the loop run commands and queries itself, so that no other thread has to wake up.
func (s *sequencer) IsShort([]byte) bool { return true }

func (s *sequencer) Checkpoint() func(io.Writer) error {
	frozen := s.last
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, frozen) }
}

func (s *sequencer) Restore(r io.Reader) error { return binary.Read(r, binary.BigEndian, &s.last) }

// serve runs a replica until ctx ends.
func serve(ctx context.Context, c replica.Config) error {
	c.Machine, c.Warn = &sequencer{}, log.Printf
	r, err := replica.OpenContext(ctx, c)
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-r.Done(): // Close returns why
	}
	return r.Close()
}

// take prints n numbers. Submit retries through failovers, and no retry takes a second number.
func take(ctx context.Context, c replica.ClientConfig, n int) error {
	client, err := replica.Dial(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	for range n {
		result, err := client.Submit(ctx, nil)
		if err != nil {
			return err
		}
		fmt.Println(binary.BigEndian.Uint64(result))
	}
	return nil
}

// last prints the last number that any client has taken. Query writes nothing to the log.
func last(ctx context.Context, c replica.ClientConfig) error {
	client, err := replica.Dial(ctx, c)
	if err != nil {
		return err
	}
	defer client.Close()
	result, err := client.Query(ctx, nil)
	if err == nil {
		fmt.Println(binary.BigEndian.Uint64(result))
	}
	return err
}

func main() {
	peers := flag.String("peers", "", "the replicas' addresses, separated by commas")
	key := flag.String("key", "", "the cluster's key file; for a client also a caller's")
	n := flag.Int("take", 0, "be a client, and print so many numbers")
	query := flag.Bool("last", false, "be a client, and print the last number that was taken")
	nic := flag.String("interface", "", "client: use AF_XDP on this NIC")
	dir := flag.String("state-dir", "", "replica: its state directory")
	id := flag.Uint("id", 0, "replica: its place in -peers, if several are on this machine")
	control := flag.String("control", "", `replica: a socket for "wirepaxos status"`)
	storage := flag.String("storage", "wal", "replica: wal or memory")
	bootstrap := flag.Bool("bootstrap", false, "replica: begin a new cluster; only at the first start")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	f, err := cluster.FromPeers(*peers, "storage="+*storage)
	client := replica.ClientConfig{Peers: *peers, KeyFile: *key, Interface: *nic}
	switch {
	case err != nil:
	case *n > 0:
		err = take(ctx, client, *n)
	case *query:
		err = last(ctx, client)
	default:
		err = serve(ctx, replica.Config{File: f, Node: uint16(*id), StateDir: *dir, KeyFile: *key,
			Control: *control, Bootstrap: *bootstrap})
	}
	if err != nil {
		log.Fatal(err)
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/tools/vmlab/internal/script"
)

// farRTT is the round trip from which a link takes its path for a far one, which costs more.
const farRTT = time.Millisecond

// errFar is an artefact of the shared CPU: another process has delayed the first answer of a link.
// The link then takes its path for a far one, or the client passes over the followers.
var errFar = errors.New("it has measured a long round trip")

// patientTiming has long timeouts, because all processes share one CPU.
const patientTiming = `
[timing]
heartbeat = "200ms"
leader_timeout = "3s"
`

// wirepaxos runs the commands "replica" and "client", and asks them through their control sockets.
type wirepaxos struct {
	point  script.Point
	hosts  hosts
	leader *host
}

func (w *wirepaxos) start(ctx context.Context) (leader *host, err error) {
	if err := writeCluster(w.point, w.hosts, patientTiming); err != nil {
		return nil, err
	}
	// Each process starts on an idle CPU, so that the links measure a short round trip.
	for i, h := range w.hosts[:replicas] {
		if err := w.launch(ctx, h, fmt.Sprint("replica --id ", i+1)); err != nil {
			return nil, err
		}
		if err := await(func() error { return isUp(h) }); err != nil {
			return nil, err
		}
	}
	if err := await(w.findLeader); err != nil {
		return nil, err
	}
	// As in `bench peers`, the client writes the bytes of few values: etcd/raft's writes none.
	load := fmt.Sprintf("client --id 4 --size %d --outstanding %d --sampled --warmup 1h "+
		"--ready %v --progress=false", w.point.Size, w.point.InFlight, startBound)
	if err := w.launch(ctx, w.hosts[replicas], load); err != nil {
		return nil, err
	}
	return w.leader, w.hosts[replicas].awaitLoad()
}

// launch starts a role on a host.
func (w *wirepaxos) launch(ctx context.Context, h *host, role string) error {
	line := fmt.Sprintf("%s --config %s --control %s --experiment --quiet --nice 0",
		role, clusterFile, socketOf(h))
	if w.point.Key {
		line += " --key " + keyFile
	} else {
		line += " --insecure"
	}
	if mode := modeOf(w.point); mode != "" {
		line += " --mode " + mode
	}
	return h.inside(h.command(ctx, wirepaxosProgram, strings.Fields(line)...).Start)
}

func socketOf(h *host) string { return "/tmp/" + h.nic + ".sock" }

func statusOf(h *host) (s control.Status, err error) {
	if err := control.Ask(socketOf(h), "status", &s); err != nil {
		return s, fmt.Errorf("the process on %s: %w", h.nic, err)
	}
	return s, nil
}

func isUp(h *host) error {
	s, err := statusOf(h)
	if err == nil && len(s.Proposers) == 0 {
		return fmt.Errorf("the replica on %s is still starting", h.nic)
	}
	return err
}

// findLeader succeeds once all replicas follow the same one.
func (w *wirepaxos) findLeader() error {
	w.leader = nil
	for _, h := range w.hosts[:replicas] {
		s, err := statusOf(h)
		if err != nil {
			return err
		}
		id := s.Proposers[0].Leader
		if id == 0 || (w.leader != nil && w.leader != w.hosts[id-1]) {
			return fmt.Errorf("the replica on %s follows node %d: %q", h.nic, id, s.Trouble)
		}
		w.leader = w.hosts[id-1]
	}
	return nil
}

func (w *wirepaxos) leaderID() paxos.NodeID {
	return paxos.NodeID(slices.Index(w.hosts, w.leader) + 1)
}

func (w *wirepaxos) progress() (values uint64, at time.Duration, err error) {
	s, err := statusOf(w.leader)
	if err != nil {
		return 0, 0, err
	}
	values, at = progressOf(&s)
	return values, at, nil
}

// progressOf returns the progress in a leader's status. Its loop reads both between two cycles.
func progressOf(s *control.Status) (values uint64, at time.Duration) {
	return s.Learners[0].Delivered, time.Duration(s.Proposers[0].SinceS * float64(time.Second))
}

func (w *wirepaxos) losses() (lost uint64, err error) {
	for _, h := range w.hosts {
		s, err := statusOf(h)
		if err != nil {
			return 0, err
		}
		if err := w.checkSetup(&s, h == w.leader); err != nil {
			return 0, fmt.Errorf("the process on %s: %w", h.nic, err)
		}
		lost += s.Usage.Drops + s.Usage.Retries + s.Ports[0].RxSlow
		for _, sender := range s.Senders {
			lost += sender.Lost
		}
	}
	return lost, nil
}

// checkSetup returns an error unless a process runs as the point's name says.
func (w *wirepaxos) checkSetup(s *control.Status, isLeader bool) error {
	port := s.Ports[0].Info
	for _, peer := range s.Peers {
		getsValues := isLeader && peer.Node <= replicas
		if len(s.Proposers) == 0 { // the client
			getsValues = peer.Node == w.leaderID()
		}
		if getsValues && time.Duration(peer.MinRTTNs) >= farRTT {
			return fmt.Errorf("%w to node %d", errFar, peer.Node)
		}
	}
	// Large values may make a follower slow, so that the client rightly returns to the leader.
	for _, c := range s.Clients {
		if w.point.Size <= 64 && c.Learner == w.leaderID() {
			return fmt.Errorf("%w, and the leader answers it in place of a follower", errFar)
		}
	}
	switch {
	case port.Mode != modeOf(w.point):
		return fmt.Errorf("its mode is %q, not %q", port.Mode, modeOf(w.point))
	case s.Encrypted != w.point.Key:
		return fmt.Errorf("its encryption is %v, not %v", s.Encrypted, w.point.Key)
	case isLeader && !s.Proposers[0].Leads:
		return errors.New("it leads no longer")
	}
	return nil
}

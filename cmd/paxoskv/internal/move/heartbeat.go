package move

import "time"

// A master does not tell its offset during CLIENT PAUSE. But it goes on writing a PING into its
// replication stream, and only a master does: replicas pass the stream on unchanged. The stream is
// in order, so the store has all writes that the master made before such a heartbeat.

const (
	// heartbeatTimeout leaves a margin above the default of repl-ping-replica-period, 10 s.
	heartbeatTimeout = 15 * time.Second
	// heartbeatQuiet is how long no write must follow a heartbeat. A link that has hung delivers
	// old heartbeats, with the later writes right behind them.
	heartbeatQuiet = time.Second
)

// heartbeat watches the end of a replication stream.
type heartbeat struct {
	at time.Time // of the first PING behind the last write; zero: there is none
}

func (h *heartbeat) note(commands [][]string, now time.Time) {
	for _, args := range commands {
		if isWrite(args) {
			h.at = time.Time{}
		} else if args[0] == "PING" && h.at.IsZero() {
			h.at = now
		}
	}
}

// endsWrites reports whether the stream has brought the master's last write.
func (h *heartbeat) endsWrites(now time.Time) bool {
	return !h.at.IsZero() && now.Sub(h.at) >= heartbeatQuiet
}

// awaitHeartbeat applies steps until a heartbeat shows that the store has the master's last write,
// and then sets f.caughtUp. It gives up after a timeout, or if the source has lost its master. The
// store must have all that the source had at Ctrl-C, since earlier heartbeats show nothing.
func (f *follower) awaitHeartbeat() (lost, err error) {
	ticks := time.NewTicker(tick)
	defer ticks.Stop()
	var h heartbeat
	for end := time.Now().Add(heartbeatTimeout); time.Now().Before(end); {
		select {
		case s := <-f.steps:
			lost, err = f.apply(s)
			if lost != nil || err != nil {
				return lost, err
			}
			h.note(s.commands, time.Now())
		case now := <-ticks.C:
			f.acknowledge()
			source, unasked := f.ownReplication()
			switch {
			case unasked != nil:
			case source.linkDown:
				return nil, nil
			case f.applied >= source.offset && h.endsWrites(now):
				f.caughtUp = true
				return nil, nil
			case f.isDue():
				f.printf("waiting for a heartbeat of the master: %v", f.doubt)
			}
		}
	}
	return nil, nil
}

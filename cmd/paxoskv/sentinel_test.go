package main

import (
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/cmd/paxoskv/internal/local"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/tier"
)

// named returns the address that a Sentinel gives as that of the master, or "".
func named(t *testing.T, sentinel string) string {
	s := &session{t: t, address: sentinel}
	reply, err := s.do("SENTINEL get-master-addr-by-name mymaster")
	if err != nil {
		return ""
	}
	s.conn.Close()
	return strings.Join(strings.Fields(reply), ":")
}

// agreed waits until both ports of some replicas name one of them, and returns its place.
func agreed(t *testing.T, all []local.Replica) (at int) {
	await(t, "all name one master", func() bool {
		first := named(t, all[0].Addr)
		at = slices.IndexFunc(all, func(r local.Replica) bool { return r.Addr == first })
		return at >= 0 && !slices.ContainsFunc(all, func(r local.Replica) bool {
			return named(t, r.Addr) != first || named(t, r.Sentinel) != first
		})
	})
	return at
}

// All replicas name one master. When it hangs, the others agree on the next after its grace, and
// tell their subscribers. The old one names that too when it is back.
func TestOneNamed(t *testing.T) {
	tier.System(t)
	t.Parallel()
	l := startThree(t, freePorts(t), t.TempDir())
	defer l.end()
	all := l.list().Replicas
	var subscribers []*session
	for _, r := range all {
		for _, address := range []string{r.Addr, r.Sentinel} {
			s := &session{t: t, address: address}
			_, err := s.do("SUBSCRIBE +switch-master")
			must(t, err)
			defer s.conn.Close()
			subscribers = append(subscribers, s)
		}
	}
	at := agreed(t, all)
	old, others := all[at], slices.Delete(slices.Clone(all), at, at+1)
	must(t, syscall.Kill(old.PID, syscall.SIGSTOP))
	defer syscall.Kill(old.PID, syscall.SIGCONT)
	agreed(t, others)
	must(t, syscall.Kill(old.PID, syscall.SIGCONT))
	from := "message +switch-master mymaster " + strings.Replace(old.Addr, ":", " ", 1)
	for _, s := range subscribers {
		for heard, err := "", error(nil); !strings.HasPrefix(heard, from); {
			_, heard, err = kvtest.ReadReply(s.in)
			if err != nil {
				t.Fatalf("a subscriber of %s has not heard of the change: %v", s.address, err)
			}
		}
	}
	agreed(t, all)
}

// A master stays while it can write to the log, although no other replica reaches its address. That
// may be so behind a NAT.
func TestLongUnreachableAddress(t *testing.T) {
	tier.Long(t)
	p := &processes{t: t, port: freePorts(t), state: t.TempDir()}
	startThree(t, p.port, p.state).end()
	for i := range p.replicas {
		// The address of another replica is of no use to watch this one.
		p.flags[i] = []string{"--announce", p.address((i + 1) % 3)}
		p.start(i)
	}
	// A busy machine may delay a master for too long. One that never answered a challenge would not
	// outlast two grace periods.
	name, since := "", time.Now()
	await(t, "a master stays", func() bool {
		time.Sleep(100 * time.Millisecond)
		if now := named(t, p.address(0)); now != name || now != named(t, p.address(1)) {
			name, since = now, time.Now()
		}
		return name != "" && time.Since(since) > 2*store.Grace
	})
}

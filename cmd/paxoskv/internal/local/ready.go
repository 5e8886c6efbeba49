package local

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"wirepaxos/internal/resp"
	"wirepaxos/internal/wait"
)

// awaitReady waits until every replica that can start is serving, and returns those. It returns nil
// if ctx ends first.
func (l *local) awaitReady(ctx context.Context) []Replica {
	for {
		if serving := l.serving(); serving != nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ready = true
			for _, r := range l.replicas {
				serves := slices.ContainsFunc(serving, func(s Replica) bool { return s.ID == r.ID })
				if !serves && r.refusal != nil {
					l.printRefusal(&r)
				}
			}
			return serving
		}
		if wait.Sleep(ctx, 20*time.Millisecond) != nil {
			return nil
		}
	}
}

// serving returns the replicas that reach a quorum, or nil while startup is still in progress.
func (l *local) serving() (serving []Replica) {
	for _, r := range l.list() {
		if r.Running && strings.HasPrefix(l.ask(r, "SENTINEL CKQUORUM mymaster"), "OK") {
			serving = append(serving, r)
		} else if r.refusal == nil {
			return nil
		}
	}
	if len(serving) < Replicas {
		return serving // a new cluster agrees on a master only when all have run
	}
	var named []string
	for _, r := range serving {
		named = append(named, l.ask(r, "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"))
	}
	if named[0] == "" || len(slices.Compact(named)) > 1 {
		return nil
	}
	return serving
}

// ask asks a replica's Sentinel, which needs no password. It returns the reply, or "".
func (l *local) ask(r Replica, command string) string {
	c, err := net.DialTimeout("tcp", l.bound(r.Sentinel), time.Second)
	if err != nil {
		return ""
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprint(c, command+"\r\n")
	reply, err := (&resp.Reader{Reader: bufio.NewReader(c)}).Reply()
	if err != nil {
		return ""
	}
	return fmt.Sprint(reply)
}

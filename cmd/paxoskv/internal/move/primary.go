package move

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"
)

// A source that is a replica cannot tell whether it has its master's writes: a link that hangs
// still reads "up". But it passes the master's replication stream on unchanged, so the store's
// offset can be compared with the master's own.

// replication is a server's place in a replication stream.
type replication struct {
	id       string // of the stream
	offset   int64
	primary  string // host:port; "": the server is no replica
	linkDown bool   // the replica knows that it has lost its master
}

func (l *link) replication() (r replication, err error) {
	info, err := l.info("replication")
	if err != nil {
		return r, err
	}
	if info["master_host"] != "" {
		r.primary = net.JoinHostPort(info["master_host"], info["master_port"])
		r.linkDown = info["master_link_status"] != "up"
	}
	r.id = info["master_replid"]
	r.offset, err = strconv.ParseInt(info["master_repl_offset"], 10, 64)
	return r, err
}

const (
	// primaryTimeout is how long the masters above a replica may take to tell their offset.
	primaryTimeout = 5 * time.Second
	// stallTimeout is how long a replica that is behind may make no progress after Ctrl-C.
	stallTimeout = 10 * time.Second
)

// tryPrimary warns early if the last check will not be able to ask the source's master.
func (f *follower) tryPrimary() {
	if f.Once { // there is no last check
		return
	}
	f.lastOffset(f.atStart)
	f.forewarned = f.doubt != nil
	if f.forewarned {
		f.Warn("cannot ask the master for its last write: %v; to be sure of it, stop the clients, "+
			"set a key on the master, and wait until the store has that key before Ctrl-C", f.doubt)
	}
}

// lastOffset returns the offset of the last write that a client may have made. If the source's
// master does not tell, it sets f.doubt and returns the source's offset. That master is not asked
// again, since the stopped clients would have to wait for the timeout.
func (f *follower) lastOffset(source replication) int64 {
	if source.primary == "" || f.doubt != nil {
		return source.offset
	}
	ctx, cancel := context.WithTimeout(context.Background(), primaryTimeout)
	defer cancel()
	server, r := f.Source, source
	for r.primary != "" { // a master may be a replica too; the timeout ends a cycle
		server = server.at(r.primary)
		above, err := server.replication(ctx)
		switch {
		case ctx.Err() != nil:
			f.doubt = fmt.Errorf("%s does not answer within %v", r.primary, primaryTimeout)
		case err != nil:
			f.doubt = err
		case above.id != source.id:
			f.doubt = fmt.Errorf("%s has another replication id than %s", r.primary, f.source.name)
		}
		if f.doubt != nil {
			return source.offset
		}
		r = above
	}
	return r.offset
}

// at returns the server that s knows by an address. It has the credentials and TLS files of s.
func (s Server) at(address string) Server {
	u, _ := s.parse() // s has been dialled
	host, port, _ := net.SplitHostPort(address)
	switch {
	case u.Scheme == "unix":
		u.Scheme, u.Path = "redis", ""
	case host == "localhost" || net.ParseIP(host).IsLoopback(): // it is on the machine of s
		host = u.Hostname()
	}
	u.Host = net.JoinHostPort(host, port)
	s.Address = u.String()
	s.guessed = true
	return s
}

func (s Server) replication(ctx context.Context) (replication, error) {
	l, err := s.dial(ctx, nil)
	if err != nil {
		return replication{}, err
	}
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	return l.replication()
}

// errStalled says that the source does not get the end of its master's stream.
func (f *follower) errStalled(source replication, goal int64) error {
	return fmt.Errorf("the replica %s is %s behind its master %s, and has made no progress for "+
		"%v: %s", f.source.name, count(goal-f.applied, "byte"), source.primary, stallTimeout,
		importAgain)
}

// importAgain is the advice if the master has more. The store may now be the last copy.
const importAgain = "to get more, keep a `paxoskv export` of the store, since a restarted " +
	"master may be empty, and then import from the master with --flush"

// checkLastWrite is the advice if the store may lack writes of the source's master.
const checkLastWrite = "check that the store has the last write of your clients before they use it"

// replicaNote returns the end of the last line of a copy that does not wait for the master.
func (f *follower) replicaNote() string {
	if f.atStart.primary == "" {
		return ""
	}
	return "; the source is a replica: " + checkLastWrite
}

package server

import (
	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
)

// census is where PUBSUB finds subscriptions: a replica's hub, or the store's counts of all.
type census interface {
	topics(kind int) []string
	subscribers(kind int, name string) int
}

// censusHandler returns a census's share of the reply to a subcommand of PUBSUB.
type censusHandler func(from census, args [][]byte) ([]string, error)

var censusHandlers = map[string]censusHandler{
	"pubsub|channels": channelsIn(ordinary), "pubsub|shardchannels": channelsIn(sharded),
	"pubsub|numsub": subscribersIn(ordinary), "pubsub|shardnumsub": subscribersIn(sharded),
	"pubsub|numpat": channelsIn(pattern),
}

func init() {
	for name, handle := range censusHandlers {
		localHandlers[name] = func(s *Server, _ *conn, args [][]byte) ([]string, error) {
			return handle(&s.hub, args)
		}
	}
}

func (h *hub) topics(kind int) []string { return h.channels(kind, "") }

type storeCensus struct{ store.Census }

func (c storeCensus) topics(kind int) []string { return c.Names(kind) }

func (c storeCensus) subscribers(kind int, name string) int {
	return c.Clients(store.Topic{Kind: kind, Name: name})
}

// censusRow returns the table row for a subcommand of PUBSUB. That is a linearizable read, unless
// the store lacks a replica's counts: then it is a clusterWide command.
func censusRow(name string, arity int,
	write func(out *store.Replies, args [][]byte, answers [][]string)) command {
	ask := clusterWide(name, arity, write)
	return row(name, arity, 0, func(c *conn, args [][]byte) error {
		s := c.server
		if s.level.Load() < feature.Subscribers || (s.quorum.lost() == nil && !s.storeCountsAll()) {
			return ask.run(c, args)
		}
		var all storeCensus
		if err := s.read(func() { all.Census = s.Store.Census() }); err != nil {
			return err
		}
		answer, err := censusHandlers[name](all, args)
		if err == nil {
			write(&c.out, args, [][]string{answer})
		}
		return err
	})
}

package main

import "wirepaxos/paxos/replica"

func init() { steps["stream"] = stream }

func stream(s *service) {
	c, err := replica.DialStream(ctx, replica.ClientConfig{File: s.file, KeyFile: s.key}, nil)
	must(err)
	for _, command := range [][]byte{[]byte("first"), large("streamed"), []byte("last")} {
		_, err = c.Offer(0, command)
		must(err)
	}
	must(c.Drain(ctx))
}

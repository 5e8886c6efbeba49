package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"time"
)

// A blocking session has several clients, on one replica or spread over three. At each step one
// client blocks, sends a burst of other commands, or is disconnected while blocked. Redis runs the
// step first. The store must then give the same replies and leave the same clients blocked.
const (
	blockingClients = 9
	blockingSteps   = 100
	blockingTimeout = time.Minute
)

// No command stores over a value of another type: Redis 7.0 wakes nobody then. SWAPDB is left out,
// since Redis serves its keys in a random order.
var blockingWords = map[string]string{
	"L": `a|a|b|b|c|z`, "Z": `z|z|y|c`, "X": `s|s|t`, "G": `g|g|h`,
	"V": `{(1|2|3|4|5|6|7) (1|2|3|4|5|6|7)}`, "SIDE": `left|right`,
	"BLOCKS": `(blpop|brpop) L+ 0|blmove L L SIDE SIDE 0|brpoplpush L L 0|
		blmpop 0 2 L L SIDE [count 2]|(bzpopmin|bzpopmax) Z+ 0|bzmpop 0 2 Z Z (min|max) [count 2]|
		xreadgroup group G V [count 1] [noack] block 0 streams (X ">"|s t ">" ">")|
		xread count 1 block 0 streams r "$"`,
	"ADDS": `(lpush|rpush) L V+|rpush L V|zadd Z (V V)+|xadd (X|X|r) "1-*" f V`,
	"ONE": `ADDS|ADDS|(lpop|rpop) L|lmove L L SIDE SIDE|zpopmin Z|del L Z [c|c|X]|rename L L|
		xgroup create X G "$" mkstream|xreadgroup group G V streams X ">"|
		(lrange L 0 -1|zrange Z 0 -1|xpending X G)|
		(xgroup destroy X G|del a ";" sort L store a|copy L L|zunionstore y 1 Z|move L 1)|
		eval "return redis.pcall(unpack(ARGV))" 0 ADDS`,
	"BURST": `ONE|ADDS|ADDS ";" ONE (";" ONE)*|multi (";" ONE)+ ";" exec`,
}

const blockingForm = `BLOCKS|BLOCKS|BLOCKS|BURST|BURST|BURST|BURST`

// pair is a client's connection to Redis, and that to a replica.
type pair struct {
	to      [2]*redis
	id      string // on Redis
	replica int
	due     int // replies
}

// crowd is the clients of a blocking session.
type crowd struct {
	redis    *redis
	replicas []*redis // for INFO
	clients  [blockingClients]pair
	protocol int
	story    strings.Builder
	served   int // clients that got a reply after they had waited
}

// compareBlocking runs the blocking session of a seed. It returns how many waiters were served.
func compareBlocking(r *redis, replicas []*redis, seed uint64) (served int, err error) {
	random, generate := rand.New(rand.NewPCG(seed, 2)), parse(blockingForm, blockingWords)
	c := &crowd{redis: r, replicas: replicas, protocol: 2 + random.IntN(2)}
	for i := 0; i < len(c.clients) && err == nil; i++ {
		c.clients[i].replica = (int(seed%3) + i*int(seed%2)) % len(replicas)
		err = c.connect(&c.clients[i])
	}
	if err == nil {
		err = c.step(0, bytes.Fields([]byte("flushall ; xgroup create s g 0 mkstream ; "+
			"xgroup create s h 0 ; xgroup create t g 0 mkstream")))
	}
	for steps := 0; steps < blockingSteps && err == nil; {
		switch i := random.IntN(len(c.clients)); {
		case c.clients[i].due == 0:
			err = c.step(i, generate(random, nil))
			steps++
		case random.IntN(12) == 0:
			fmt.Fprintf(&c.story, "    client %d goes\n", i)
			c.clients[i].close()
			err = errors.Join(c.connect(&c.clients[i]), c.awaitBlocked())
		}
	}
	for i := range c.clients {
		c.clients[i].close()
	}
	if err != nil {
		return 0, fmt.Errorf("blocking clients, seed %d, RESP%d:\n%s%w", seed, c.protocol,
			&c.story, err)
	}
	return c.served, c.awaitBlocked()
}

// another opens one more connection to the same server.
func (r *redis) another() (*redis, error) {
	conn, err := net.Dial(r.RemoteAddr().Network(), r.RemoteAddr().String())
	if err != nil {
		return nil, err
	}
	return &redis{Conn: conn, in: bufio.NewReader(conn)}, nil
}

func (r *redis) askf(format string, args ...any) (reply, error) {
	return r.ask(bytes.Fields(fmt.Appendf(nil, format, args...)))
}

func (c *crowd) connect(p *pair) (err error) {
	for i, server := range []*redis{c.redis, c.replicas[p.replica]} {
		p.to[i], err = server.another()
		if err == nil {
			_, err = p.to[i].askf("hello %d", c.protocol)
		}
		if err != nil {
			return err
		}
	}
	id, err := p.to[0].askf("client id")
	p.id = id.text
	return err
}

func (p *pair) close() {
	p.due = 0
	for _, r := range p.to {
		if r != nil {
			r.Close()
		}
	}
}

// step lets a client send commands, with ";" between them, and compares what all clients get.
func (c *crowd) step(client int, words [][]byte) error {
	p := &c.clients[client]
	fmt.Fprintf(&c.story, "    client %d at replica %d: %v\n", client, p.replica+1,
		command{args: words})
	for line := range bytes.SplitSeq(bytes.Join(words, []byte("\n")), []byte("\n;\n")) {
		p.due++
		for _, r := range p.to {
			r.send(bytes.Split(line, []byte("\n")))
		}
	}
	for _, r := range p.to {
		if _, err := r.receive(nil, 0); err != nil {
			return err
		}
	}
	// Redis has the burst in its socket. It runs it in the same cycle as this PING, or before.
	if _, err := c.redis.askf("ping"); err != nil {
		return err
	}
	for i := range c.clients {
		answered, err := c.compareReplies(&c.clients[i])
		if err != nil {
			return fmt.Errorf("client %d: %w", i, err)
		}
		if answered && i != client {
			c.served++
		}
	}
	return c.awaitBlocked()
}

// compareReplies compares the replies that are due to a client, unless it is blocked on Redis.
func (c *crowd) compareReplies(p *pair) (answered bool, err error) {
	if p.due == 0 {
		return false, nil
	}
	listed, err := c.redis.askf("client list id %s", p.id)
	if err != nil || strings.Contains(listed.text, " flags=b") {
		return false, err
	}
	var got [2]reply
	for i := 0; i < len(got) && err == nil; i++ {
		_ = p.to[i].SetReadDeadline(time.Now().Add(blockingTimeout))
		got[i].kind = '*'
		got[i].items, err = p.to[i].receive(nil, p.due)
	}
	p.due = 0
	if err != nil || !exact(got[0], got[1]) {
		err = errors.Join(fmt.Errorf("\nredis:    %v\npaxoskv:  %v", got[0], got[1]), err)
	}
	return true, err
}

// awaitBlocked waits until each server's blocked_clients equals its number of pending replies.
func (c *crowd) awaitBlocked() error {
	want := map[*redis]int{}
	for _, p := range c.clients {
		want[c.redis] += p.due
		want[c.replicas[p.replica]] += p.due
	}
	for server, n := range want {
		for end := time.Now().Add(blockingTimeout); ; time.Sleep(time.Millisecond) {
			info, err := server.askf("info clients")
			if err != nil {
				return err
			}
			if strings.Contains(info.text, fmt.Sprintf("\nblocked_clients:%d\r", n)) {
				break
			}
			if time.Now().After(end) {
				return fmt.Errorf("%v should have %d blocked clients:\n%s", server.RemoteAddr(), n,
					info.text)
			}
		}
	}
	return nil
}

// checkBlocking runs a blocking session for each thousand commands. first is the first replica.
func checkBlocking(r, first *redis, o options) error {
	replicas := []*redis{first}
	for end := time.Now().Add(blockingTimeout); len(replicas) < 3; time.Sleep(time.Millisecond) {
		port := first.RemoteAddr().(*net.TCPAddr).Port + len(replicas)
		if next := dialReplica(port); next != nil {
			defer next.Close()
			replicas = append(replicas, next)
		} else if time.Now().After(end) {
			return fmt.Errorf("paxoskv takes no commands on port %d", port)
		}
	}
	sessions, served := max(o.commands/1000, 1), 0
	for i := range uint64(sessions) {
		n, err := compareBlocking(r, replicas, o.seed+i)
		if err != nil {
			return err
		}
		served += n
	}
	fmt.Fprintf(o.out, "%d steps of %d clients: %d were served after a wait, as by Redis\n",
		sessions*blockingSteps, blockingClients, served)
	return nil
}

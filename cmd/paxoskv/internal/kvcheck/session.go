package main

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
)

// session is a sequence of commands that starts from an empty store.
type session struct {
	protocol int // of the replies: 2 or 3
	commands []command
}

type command struct {
	args [][]byte
	same comparison
}

// plain matches arguments that are shown without quotes.
var plain = regexp.MustCompile(`^[!-~]+$`)

func (c command) String() string {
	words := make([]string, len(c.args))
	for i, arg := range c.args {
		words[i] = string(arg)
		if !plain.Match(arg) {
			words[i] = fmt.Sprintf("%q", arg)
		}
	}
	return strings.Join(words, " ")
}

// server runs the commands of a session, and returns the reply to each.
type server interface {
	run(s session) ([]reply, error)
}

// difference is a session whose last command gets different replies from two servers.
type difference struct {
	session
	replies [2]reply
}

func (d *difference) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "RESP%d\n", d.protocol)
	for _, c := range d.commands {
		fmt.Fprintf(&b, "    %v\n", c)
	}
	fmt.Fprintf(&b, "redis:    %v\npaxoskv:  %v\n", d.replies[0], d.replies[1])
	return b.String()
}

// sessionLength is the number of commands in a session, without the pseudo-commands.
const sessionLength = 400

// newSession generates a session deterministically from a seed.
func (d *generator) newSession(seed uint64) session {
	d.random = rand.New(rand.NewPCG(seed, 0))
	s := session{protocol: 2 + int(seed%2)}
	s.commands = append(s.commands, command{parse(eventsForm, nil)(d.random, nil), exact})
	for range sessionLength - 3 {
		s.commands = append(s.commands, d.withBacklog(d.step())...)
	}
	s.commands = append(s.commands, command{[][]byte{[]byte(events)}, sameEvents},
		command{[][]byte{[]byte(checkpoint)}, shape})
	return s
}

// compare runs a session on both servers and returns their first difference, or nil.
func compare(servers [2]server, s session) (*difference, error) {
	var replies [2][]reply
	for i, server := range servers {
		var err error
		replies[i], err = server.run(s)
		if err != nil {
			return nil, err
		}
	}
	for i, c := range s.commands {
		if a, b := replies[0][i], replies[1][i]; !c.same(a, b) {
			s.commands = s.commands[:i+1]
			return &difference{s, [2]reply{a, b}}, nil
		}
	}
	return nil, nil
}

// shorten minimizes a failing session by removing commands, first in large groups and then singly.
// It returns nil if the difference does not reproduce.
func shorten(servers [2]server, d *difference) (*difference, error) {
	d, err := compare(servers, d.session)
	for size := sessionLength / 2; size > 0 && d != nil && err == nil; size /= 2 {
		for at := len(d.commands) - 1 - size; at > -size; at -= size {
			shorter, err := compare(servers, d.without(max(at, 0), at+size))
			if err != nil {
				return nil, err
			}
			if shorter != nil {
				d = shorter
				at = min(at, len(d.commands)-1)
			}
		}
	}
	return d, err
}

func (s session) without(from, to int) session {
	rest := append([]command(nil), s.commands[:from]...)
	s.commands = append(rest, s.commands[to:]...)
	return s
}

package main

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"wirepaxos/internal/resp"
)

// crowdKind is a kind of clients that take much memory. Each client sends the requests of one
// script, again and again.
type crowdKind struct {
	name    string
	clients int  // at most
	reads   bool // otherwise a client sends one request, and then only stays connected
	// script runs once for a crowd. It returns a function that makes a client's next request.
	script func(r *rand.Rand, maxCommand int) (next func() []byte)
}

// crowdValues are the sizes of the strings that a crowd reads. Each is also the name of its key.
var crowdValues = []int{100_000, 1_000_000, 6_000_000}

var crowdKinds = []crowdKind{
	{"long commands", 90, true, func(r *rand.Rand, maxCommand int) func() []byte {
		return always(resp.Append(nil, "SET", "same", filler(longSize(r, maxCommand))))
	}},
	{"half of a long command", 30, false, func(r *rand.Rand, maxCommand int) func() []byte {
		whole := resp.Append(nil, "SET", "same", filler(longSize(r, maxCommand)))
		return always(whole[:len(whole)/2])
	}},
	{"many arguments", 60, true, func(r *rand.Rand, maxCommand int) func() []byte {
		return always(resp.Append(nil, withNames(longSize(r, maxCommand)/100, 10, "DEL")...))
	}},
	{"transactions", 60, true, func(r *rand.Rand, maxCommand int) func() []byte {
		one := resp.Append(nil, "SET", "queued", filler(1000))
		all := strings.Repeat(string(one), longSize(r, maxCommand)/len(one))
		return always([]byte("MULTI\r\n" + all + "EXEC\r\n"))
	}},
	{"transactions of long values", 12, true, func(r *rand.Rand, maxCommand int) func() []byte {
		const values = 10
		all, size := []byte("MULTI\r\n"), longSize(r, maxCommand)/values
		for i := range values {
			all = resp.Append(all, "SET", fmt.Sprint("long", i), filler(size))
		}
		return always(append(all, "EXEC\r\n"...))
	}},
	{"long replies", 300, true, func(r *rand.Rand, _ int) func() []byte {
		return always(resp.Append(nil, "GET", anyValue(r)))
	}},
	{"long replies of writes", 300, true, func(r *rand.Rand, _ int) func() []byte {
		return always(resp.Append(nil, "GETEX", anyValue(r)))
	}},
	{"pipelines", 1500, true, func(r *rand.Rand, _ int) func() []byte {
		one := resp.Append(nil, "SET", "piped", filler(100+r.IntN(3000)))
		return always([]byte(strings.Repeat(string(one), 200_000/len(one))))
	}},
	{"pipelines of tiny commands", 600, true, func(*rand.Rand, int) func() []byte {
		return always([]byte(strings.Repeat("GET a\r\n", 20_000)))
	}},
	{"scripts", 12, true, func(r *rand.Rand, maxCommand int) func() []byte {
		budget := 5*maxCommand - 26<<20 // by the manual, for the data of startContained and 4 MiB
		return always(resp.Append(nil, "EVAL", "return ('x'):rep(ARGV[1])", "0",
			fmt.Sprint(longSize(r, budget))))
	}},
	{"short commands that grow", 6, true, func(*rand.Rand, int) func() []byte {
		return always([]byte("SETBIT bits 4200000000 1\r\nDEL bits\r\n"))
	}},
	{"subscriptions", 300, true, func(r *rand.Rand, _ int) func() []byte {
		return fresh(200, 10+r.IntN(1000), "SUBSCRIBE")
	}},
	{"tracking", 30, true, func(r *rand.Rand, _ int) func() []byte {
		next := fresh(500, 10+r.IntN(1000), "MGET")
		const begin = "HELLO 3\r\nCLIENT TRACKING ON\r\n"
		return func() []byte { return append([]byte(begin), next()...) }
	}},
	{"blocked clients", 600, false, func(r *rand.Rand, _ int) func() []byte {
		length := 10 + r.IntN(1000)
		return func() []byte {
			return resp.Append(nil, append(withNames(500, length, "BLPOP"), "0")...)
		}
	}},
	{"slow readers", 300, false, func(r *rand.Rand, _ int) func() []byte {
		return always([]byte(strings.Repeat("GET "+anyValue(r)+"\r\n", 200)))
	}},
	{"slow subscribers", 300, false, func(*rand.Rand, int) func() []byte {
		return always([]byte("SUBSCRIBE news\r\n"))
	}},
	{"publishers", 30, true, func(r *rand.Rand, maxCommand int) func() []byte {
		return always(resp.Append(nil, "PUBLISH", "news", filler(longSize(r, maxCommand)/4)))
	}},
	{"idle clients", 9000, false, func(*rand.Rand, int) func() []byte {
		return always([]byte("GET nothing\r\n"))
	}},
}

func always(request []byte) func() []byte { return func() []byte { return request } }

// fresh returns commands that have n names, which no earlier one had.
func fresh(n, length int, command string) func() []byte {
	return func() []byte { return resp.Append(nil, withNames(n, length, command)...) }
}

// withNames appends n unique names of about a length to a command. Which they are does not matter.
func withNames(n, length int, command ...string) []string {
	padding := filler(length)
	for range n {
		command = append(command, fmt.Sprintf("%x%s", rand.Uint64(), padding))
	}
	return command
}

func filler(bytes int) string { return strings.Repeat("x", bytes) }

// longSize returns nearly limit, or a half, a quarter or an eighth of it.
func longSize(r *rand.Rand, limit int) int { return (limit - 1000) >> r.IntN(4) }

func anyValue(r *rand.Rand) string { return fmt.Sprint(crowdValues[r.IntN(len(crowdValues))]) }

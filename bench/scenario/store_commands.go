package scenario

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/internal/wait"
)

// The row "commands" compares the processor time of one replica with that of Redis, for each family
// of commands at two sizes. It finds the commands that do far more work than their result needs.

//go:embed store_commands.txt
var commandsText string

// commandFamily is a section of store_commands.txt, which describes its syntax.
type commandFamily struct {
	name  string
	lines []commandLine
}

type commandLine struct {
	name  string // untimed for a line that only prepares data
	times string // a number, n, or n divided by a number
	words []string
}

const untimed = "+"

func commandFamilies() (all []commandFamily) {
	r := csv.NewReader(strings.NewReader(commandsText))
	r.Comma, r.Comment = ' ', '#'
	r.FieldsPerRecord, r.TrimLeadingSpace = -1, true
	records, err := r.ReadAll()
	if err != nil {
		panic(err)
	}
	for _, words := range records {
		if len(words) == 1 {
			all = append(all, commandFamily{name: strings.Trim(words[0], "[]")})
			continue
		}
		f := &all[len(all)-1]
		f.lines = append(f.lines, commandLine{words[0], words[1], words[2:]})
	}
	return all
}

// count returns how many times the line is sent at size n.
func (l *commandLine) count(n int) int {
	if times, err := strconv.Atoi(l.times); err == nil {
		return times
	}
	divisor, _ := strconv.Atoi(strings.TrimPrefix(l.times, "n/")) // "n" has none
	return max(n/max(divisor, 1), 1)
}

// addTo buffers the line's pipeline at size n, and returns how many commands it has. The same seed
// gives the same proportions at each size.
func (l *commandLine) addTo(c *storeClient, n int, seed uint64) (commands int) {
	random := rand.New(rand.NewPCG(seed, 0))
	fixed := map[string]string{
		"n":     strconv.Itoa(n),
		"few":   strconv.Itoa(5 + random.IntN(16)),
		"part":  strconv.Itoa(n * (10 + random.IntN(41)) / 100),
		"value": strings.Repeat("v", 10+random.IntN(91)),
	}
	j := 0
	variable := func(name string) string {
		switch name {
		case "i":
			return strconv.Itoa(random.IntN(n))
		case "I":
			return fmt.Sprintf("%07d", random.IntN(n))
		case "j":
			return strconv.Itoa(j)
		case "J":
			return fmt.Sprintf("%07d", j)
		}
		return fixed[name]
	}
	var args []string
	words := slices.Concat(l.words, []string{";"})
	for ; j < l.count(n); j++ {
		for _, word := range words {
			switch word {
			case ";":
				c.add(args...)
				args, commands = args[:0], commands+1
			case "$keys":
				for i := range max(n/100, 1) {
					args = append(args, "small:"+strconv.Itoa(i))
				}
			default:
				args = append(args, os.Expand(word, variable))
			}
		}
	}
	return commands
}

// pipeline sends the buffered commands while it reads and drops their replies.
func (c *storeClient) pipeline(commands int) (err error) {
	_ = c.SetDeadline(time.Now().Add(storeBound))
	sent := make(chan error, 1)
	go func() { sent <- c.flush() }()
	for due := commands; due > 0 && err == nil; due-- {
		var elements int
		elements, err = c.skipReply()
		due += elements
	}
	if err != nil {
		c.Close() // which ends the write
	}
	return cmp.Or(err, <-sent)
}

// skipReply reads a reply, or the header of an array. It returns the length of that array.
func (c *storeClient) skipReply() (elements int, err error) {
	first, err := c.in.Peek(1)
	isArray := bytes.Equal(first, []byte("*"))
	if err != nil {
		return 0, err
	}
	text, err := c.reply()
	if isArray && err == nil {
		elements, err = strconv.Atoi(string(text))
	}
	return max(elements, 0), err
}

// quietTime is how long a server must be nearly idle before a line is timed.
const quietTime = 20 * time.Millisecond

// settled waits a few seconds at most until the server has finished collecting garbage or writing a
// checkpoint. It returns the server's processor time.
func (s *storeServers) settled(ctx context.Context) (cpuS float64, err error) {
	for range 100 {
		before := cpuS
		cpuS, _, err = s.usage()
		if err != nil || cpuS-before < quietTime.Seconds()/10 {
			break
		}
		if err := wait.Sleep(ctx, quietTime); err != nil {
			return 0, err
		}
	}
	return cpuS, err
}

// timeFamily returns the milliseconds of processor time for each line of a family, at size n.
func (s *storeServers) timeFamily(ctx context.Context, f *commandFamily, n int) (figures, error) {
	c, err := dialStore(s.addresses[0])
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := c.do("flushall"); err != nil {
		return nil, err
	}
	took, seeds := figures{}, rand.NewPCG(s.Seed, 0)
	for _, l := range f.lines {
		commands := l.addTo(c, n, seeds.Uint64())
		before, err := s.settled(ctx)
		if err != nil {
			return nil, err
		}
		if err := c.pipeline(commands); err != nil {
			return nil, fmt.Errorf("%s: %w", strings.Join(l.words, " "), err)
		}
		after, _, err := s.usage()
		if err != nil {
			return nil, err
		}
		took[l.name] = 1000 * (after - before)
	}
	delete(took, untimed)
	return took, nil
}

func (f *commandFamily) stepName(n int) string { return fmt.Sprint(f.name, "-", n) }

// commandSteps returns a step for each family and size.
func (o *Options) commandSteps() (steps []storeStep) {
	small, large := o.twoSizes()
	for _, f := range commandFamilies() {
		for _, n := range []int{small, large} {
			takes := time.Second + time.Duration(n)*15*time.Microsecond
			steps = append(steps, storeStep{"commands", f.stepName(n), takes, nil,
				func(s *storeServers, ctx context.Context) (figures, error) {
					return s.timeFamily(ctx, &f, n)
				}})
		}
	}
	return steps
}

// commandCost compares a line in both systems. Each figure is for the larger size.
type commandCost struct {
	name               string
	ownMs, redisMs     float64
	ratio              bench.Spread
	growth, redisGrows float64 // the time, divided by that at the smaller size
}

// commandCosts returns the lines that both systems have run, the worst ratio first.
func (l *storeAimList) commandCosts(o *Options) (all []commandCost) {
	small, large := o.twoSizes()
	for _, f := range commandFamilies() {
		point := func(y *storeSystem, n int) string { return y.name + "-" + f.stepName(n) }
		for _, line := range f.lines {
			ms := figure(line.name)
			ratio := l.ratio(point(ownAlone, large), point(redisAlone, large), ms)
			if ratio.N == 0 {
				continue
			}
			all = append(all, commandCost{name: f.name + " " + line.name, ratio: ratio,
				ownMs:      l.spread(point(ownAlone, large), line.name).Median,
				redisMs:    l.spread(point(redisAlone, large), line.name).Median,
				growth:     l.ratio(point(ownAlone, large), point(ownAlone, small), ms).Median,
				redisGrows: l.ratio(point(redisAlone, large), point(redisAlone, small), ms).Median})
		}
	}
	slices.SortStableFunc(all, func(a, b commandCost) int {
		return cmp.Compare(b.ratio.Median, a.ratio.Median)
	})
	return all
}

// excessGrowth returns how much faster the line's time grows than in Redis. Work that takes a
// fixed time counts as not growing.
func (c *commandCost) excessGrowth() float64 { return c.growth / max(c.redisGrows, 1) }

// addCommands adds the aims of the row "commands", and returns its table.
func (l *storeAimList) addCommands(o *Options) (table []string) {
	all := l.commandCosts(o)
	if len(all) == 0 {
		return nil
	}
	l.atMost(5, all[0].ratio, all[0].name+", the dearest of the commands: processor time / Redis")
	steepest := slices.MaxFunc(all, func(a, b commandCost) int {
		return cmp.Compare(a.excessGrowth(), b.excessGrowth())
	})
	l.atMost(2, bench.SpreadOf([]float64{steepest.excessGrowth()}),
		steepest.name+", the steepest of the commands: growth / Redis")
	small, large := o.twoSizes()
	table = append(table, fmt.Sprintf("Processor time of commands at size %d, and its growth from "+
		"size %d, with --seed %d:", large, small, o.Seed))
	for _, c := range all {
		table = append(table, fmt.Sprintf("%-28s %6.1f ms, Redis %6.1f; growth %4.1f, "+
			"Redis %4.1f; ratio %v", c.name, c.ownMs, c.redisMs, c.growth, c.redisGrows, c.ratio))
	}
	return table
}

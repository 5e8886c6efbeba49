package server

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// limits are the settings that belong to one replica, since they depend on its machine. Flags and
// CONFIG SET change them, by Redis's names. The server replaces them as a whole.
type limits struct {
	clients        int64
	hasClients     bool  // that was set, so the memory does not lower it
	timeoutSeconds int64 // 0: none
	memory         int64 // bytes of all clients' buffers; 0: no limit; or fitsMemory
	memoryPercent  int64 // of maxmemory; if there is one, it overrides memory
	query          int64 // bytes of one client's unparsed input
	output         [len(outputClasses)]outputLimit
	slowMicros     int64 // negative: no slow log
	slowEntries    int64
}

// fitsMemory is the value of limits.memory that stands for a share of the process's memory.
const fitsMemory = -1

// outputLimit bounds a client's unread bytes of one class. A size of 0 is no limit.
type outputLimit struct{ hard, soft, softSeconds int64 }

// outputClasses has Redis's names of the classes. No client has the last one.
var outputClasses = [...]string{messageClass: "pubsub", replyClass: "normal", "slave"}

var defaultLimits = limits{clients: 10_000, memory: fitsMemory, query: 1 << 30,
	output:     [...]outputLimit{messageClass: {hard: 32 << 20}, 2: {}},
	slowMicros: 10_000, slowEntries: 128}

// Set changes a limit on clients or a setting of the slow log, as CONFIG SET would at this replica.
func (o *Options) Set(name, value string) error {
	changed := *orDefault(o.limits)
	err := changed.set(name, value)
	if err == nil {
		o.limits = &changed
	}
	return err
}

func orDefault(l *limits) *limits {
	if l == nil {
		return &defaultLimits
	}
	return l
}

var errNoLimit = errors.New("there is no such setting")

// set parses a value. Its errors have Redis's texts.
func (l *limits) set(name, value string) (err error) {
	switch name {
	case "maxclients":
		l.clients, err = parseInteger(value, 1, math.MaxUint32)
		l.hasClients = true
	case "timeout":
		if d, err := time.ParseDuration(value); err == nil && d%time.Second == 0 {
			value = strconv.Itoa(int(d / time.Second))
		}
		l.timeoutSeconds, err = parseInteger(value, 0, math.MaxInt32)
	case "maxmemory-clients":
		err = l.setMemory(value)
	case "client-query-buffer-limit":
		l.query, err = parseSize(value, 1<<20)
	case "client-output-buffer-limit":
		err = l.setOutput(strings.Fields(strings.ToLower(value)))
	case "slowlog-log-slower-than":
		l.slowMicros, err = parseInteger(value, -1, math.MaxInt64)
	case "slowlog-max-len":
		l.slowEntries, err = parseInteger(value, 0, math.MaxInt64)
	default:
		err = errNoLimit
	}
	return err
}

func (l *limits) setMemory(value string) (err error) {
	percent, relative := strings.CutSuffix(value, "%")
	l.memory, l.memoryPercent = fitsMemory, 0
	switch {
	case value == "auto":
	case value == "0%":
		l.memory = 0
	case relative:
		l.memoryPercent, err = parseInteger(percent, 1, 100)
	default:
		l.memory, err = parseSize(value, 0)
	}
	return err
}

func (l *limits) setOutput(words []string) error {
	if len(words) == 0 || len(words)%4 != 0 {
		return redisError("Wrong number of arguments in buffer limit configuration.")
	}
	for w := range slices.Chunk(words, 4) {
		class := slices.Index(outputClasses[:], strings.Replace(w[0], "replica", "slave", 1))
		if class < 0 {
			return redisError("Invalid client class specified in buffer limit configuration.")
		}
		hard, errHard := parseSize(w[1], 0)
		soft, errSoft := parseSize(w[2], 0)
		seconds, errSeconds := parseInteger(w[3], 0, math.MaxInt32)
		if errHard != nil || errSoft != nil || errSeconds != nil {
			return redisError("Error in hard, soft or soft_seconds setting in buffer limit " +
				"configuration.")
		}
		l.output[class] = outputLimit{hard, soft, seconds}
	}
	return nil
}

func parseInteger(text string, low, high int64) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, errors.New("argument couldn't be parsed into an integer")
	}
	return n, checkRange(n, low, high)
}

func parseSize(text string, low int64) (int64, error) {
	n, err := store.ParseMemory(text)
	if err != nil {
		return 0, err
	}
	return int64(n), checkRange(int64(n), low, math.MaxInt64)
}

func checkRange(n, low, high int64) error {
	if n < low || n > high {
		return fmt.Errorf("argument must be between %d and %d inclusive", low, high)
	}
	return nil
}

// limitSettings returns the limits in force, for CONFIG GET.
func (s *Server) limitSettings() [][2]string {
	l := s.limits.Load()
	memory := fmt.Sprint(s.buffers.setLimit.Load())
	if l.memoryPercent > 0 && s.buffers.maxMemory.Load() > 0 {
		memory = fmt.Sprint(l.memoryPercent, "%")
	}
	var output []string
	for _, class := range []int{replyClass, 2, messageClass} { // in Redis's order
		o := l.output[class]
		output = append(output,
			fmt.Sprintf("%s %d %d %d", outputClasses[class], o.hard, o.soft, o.softSeconds))
	}
	return [][2]string{
		{"client-output-buffer-limit", strings.Join(output, " ")},
		{"client-query-buffer-limit", fmt.Sprint(l.query)},
		{"maxclients", fmt.Sprint(s.maxClients(&s.endpoint))},
		{"maxmemory-clients", memory},
		{"slowlog-log-slower-than", fmt.Sprint(l.slowMicros)},
		{"slowlog-max-len", fmt.Sprint(l.slowEntries)},
		{"timeout", fmt.Sprint(l.timeoutSeconds)},
	}
}

// setLimits applies pairs of names and values, which the caller has checked with limits.set.
func (s *Server) setLimits(pairs [][2]string) {
	for done := false; !done; {
		before := s.limits.Load()
		changed := *before
		for _, pair := range pairs {
			_ = changed.set(pair[0], pair[1])
		}
		done = s.limits.CompareAndSwap(before, &changed)
	}
	s.slowLog.trim(s.limits.Load().slowEntries)
	s.fitBuffers()
	s.shed()
}

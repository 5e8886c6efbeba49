package store

import (
	"errors"
	"fmt"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/lua"
)

// Step limits, which bound a script's time. From feature level 1 on, the fixed cost of
// its commands has a separate limit, since it does not add to the script's own memory.
const (
	scriptStepsBefore = 50_000_000 // one limit for script and commands, at feature level 0
	scriptSteps       = 100_000_000
	commandsSteps     = 400_000_000
)

// maxScratch is the largest reply buffer for scripts that is kept for reuse.
const maxScratch = 1 << 20

// scriptCall is a script that runs for a call.
type scriptCall struct {
	*call
	protocol int // of the replies that the script sees
	readOnly bool
	spent    int // of commandsSteps
	longest  int // reply, for which the buffer has grown
}

// pay charges the script for a command.
func (s *scriptCall) pay(run *lua.Run, args, replyBytes int) {
	steps := commandSteps + argumentSteps*args
	if s.level >= feature.CommandSteps {
		s.spent += steps
		steps = 0
		if s.spent > commandsSteps {
			steps = scriptSteps + 1
		}
	}
	if s.level < feature.ScriptBytes { // else scriptReader pays
		steps += replyBytes / 4
	}
	run.Spend(steps)
}

// charge charges a script for work that is free below feature level 4.
func charge(run *lua.Run, steps int) {
	if run.Level >= feature.LuaCosts {
		run.Spend(steps)
	}
}

// chargeNew charges a script for the bytes of a value that a command returns, from feature level 7
// on. Below it, the script has paid for all arguments and replies.
func chargeNew(run *lua.Run, bytes int) {
	if run.Level >= feature.ScriptBytes {
		run.Spend(lua.CopySteps(run.Level, bytes))
		run.Allocate(bytes)
	}
}

// runScript runs a script and writes its result. Writes before an error are kept, unless it is a
// limitError.
func (c *call) runScript(script *knownScript, keys, args [][]byte, readOnly bool) error {
	s, outer := &scriptCall{call: c, protocol: 2, readOnly: readOnly}, *c
	defer func() {
		if cap(c.out.Buffer) <= maxScratch {
			c.scripts.scratch = c.out.Buffer
		}
		c.scripts.args = nil // they may pin large strings
		c.command, c.args, c.out = outer.command, outer.args, outer.out
		c.database, c.inScript = outer.database, false
	}()
	c.out.Buffer, c.inScript = c.scripts.scratch, true
	env, run := c.scripts.env, c.scripts.run
	env.Set("KEYS", luaStrings(keys))
	env.Set("ARGV", luaStrings(args))
	run.Host, run.Random, run.Level = s, c.rand, c.level
	run.MaxBytes = c.granted.luaBytes
	steps := scriptSteps
	if c.level < feature.CommandSteps {
		steps = scriptStepsBefore
	}
	failed := run.Do(script.function, steps, func(results []lua.Value) {
		var first lua.Value
		if len(results) > 0 {
			first = results[0]
		}
		w := scriptReply{&outer.out, run, s.protocol, 0}
		w.value(first)
	})
	c.spent.steps += luaStepSteps * (steps - run.Left()) // counts against later commands
	if failed == nil {
		return nil
	}
	text := errorText(failed)
	if c.refusal != nil {
		text = c.refusal.Error()
	}
	err := redisError(fmt.Sprintf("%s script: %s, on %s:%d.", singleLine(text), script.hash,
		failed.Source, failed.Line))
	if failed.CutOff() || text == errMemory.Error() || text == errReplies.Error() {
		return limitError{err}
	}
	return err
}

// errorText returns the text of a script's error as a reply has it.
func errorText(failed *lua.Error) string {
	if t, ok := failed.Value.(*lua.Table); ok {
		if text, ok := t.Get("err").(string); ok {
			return text
		}
	}
	return "ERR " + failed.Error()
}

// singleLine returns a text as Redis puts it into a reply of one line.
func singleLine(text string) string { return lineBreaks.Replace(lua.EndAtZero(text)) }

// luaStrings returns a table of strings.
func luaStrings(args [][]byte) *lua.Table {
	values := make([]lua.Value, len(args))
	for i, arg := range args {
		values[i] = string(arg)
	}
	return lua.NewList(values)
}

// These errors of redis.call and redis.pcall match Redis's texts.
var (
	errScriptEmpty   = errors.New("ERR Please specify at least one argument for this redis lib call")
	errScriptArgs    = errors.New("ERR Lua redis lib command arguments must be strings or integers")
	errScriptUnknown = errors.New("ERR Unknown Redis command called from script")
	errScriptArity   = errors.New("ERR Wrong number of args calling Redis command from script")
	errScriptRefused = errors.New("ERR This Redis command is not allowed from script")
	errScriptWrites  = redisError("ERR Write commands are not allowed from read-only scripts.")
)

// notInScripts are commands that the server knows and scripts may not call.
const notInScripts = " acl auth bgrewriteaof bgsave client cluster config debug discard exec failover" +
	" hello latency module monitor multi psubscribe psync punsubscribe quit replicaof reset role save" +
	" shutdown slaveof ssubscribe subscribe sunsubscribe sync unsubscribe unwatch wait watch "

// ofOneReplica are further commands of the server. Their replies would differ between replicas.
const ofOneReplica = " asking command info lastsave pubsub readonly readwrite replconf sentinel" +
	" slowlog "

// onlyInScripts are commands that the server answers when they are not called from a script.
var onlyInScripts = map[string]*Command{
	"echo": commandRow{"echo", 2, Reads | Fast, 0, 0, 0, func(c *call) error {
		c.out.Bulk(c.args[1])
		return nil
	}}.command(),
	"ping": commandRow{"ping", -1, Reads | Fast, 0, 0, 0, func(c *call) error {
		c.out.Simple("PONG")
		if len(c.args) > 1 {
			c.out.Buffer = c.out.Buffer[:0]
			c.out.Bulk(c.args[1])
		}
		return nil
	}}.command(),
	"time": commandRow{"time", 1, Reads | Fast, 0, 0, 0, func(c *call) error {
		c.out.Array(2)
		c.out.Text(fmt.Sprint(int64(c.request.Wall.Seconds())))
		c.out.Text(fmt.Sprint(c.request.Wall.Microseconds() % 1e6))
		return nil
	}}.command(),
}

// command runs a command for a script, and returns its reply as it is on the wire.
func (s *scriptCall) command(args [][]byte) (reply []byte, err error) {
	command := s.lookup(args[0])
	if command == nil {
		command = onlyInScripts[strings.ToLower(shortName(args[0]))]
	}
	switch {
	case command == nil:
		return nil, s.errMissing(shortName(args[0]))
	case !command.takes(len(args)):
		return nil, errScriptArity
	case command.Flags&NoScript != 0:
		return nil, errScriptRefused
	case s.readOnly && command.Flags&Reads == 0:
		return nil, errScriptWrites
	}
	s.out = Replies{Buffer: s.out.Buffer[:0], Protocol: s.protocol, payer: s.call}
	before := s.meter.spent.bytes
	err = s.do(command, args)
	s.settle()
	s.undo.retained += max(len(s.out.Buffer)-s.longest, 0)
	s.longest = max(s.longest, len(s.out.Buffer))
	s.refund(command, before)
	wrote := command.Flags&Writes != 0 && err != error(errMemory)
	if wrote && s.level >= feature.MemoryCheckAtStart {
		s.mayGrow = true // after its first write a script runs to its end
	}
	if err != nil && len(args) > 1 { // a subcommand is a command of its own
		name := command.Name + "|" + strings.ToLower(shortName(args[1]))
		if text := err.Error(); text == errArity(name).Error() {
			err = errScriptArity
		} else if strings.HasPrefix(text, "ERR unknown subcommand '") {
			err = s.errUnknown(shortName(args[0]) + " " + shortName(args[1]))
		}
	}
	return s.out.Buffer, err
}

// shortName truncates a name so that it is cheap to copy. Known and quoted names are far shorter.
func shortName(arg []byte) string { return string(arg[:min(len(arg), 2048)]) }

// errMissing returns the error for a command that the store does not have.
func (s *scriptCall) errMissing(name string) error {
	word := " " + strings.ToLower(name) + " "
	switch {
	case strings.Contains(notInScripts, word):
		return errScriptRefused
	case strings.Contains(ofOneReplica, word) && s.level >= feature.NamedRefusals:
		return fmt.Errorf("%w: '%.128s' is answered by one replica, and a script runs on all",
			errScriptRefused, name)
	}
	return s.errUnknown(name)
}

// errUnknown names the command, from feature level 2 on. Redis does not.
func (s *scriptCall) errUnknown(name string) error {
	if s.level < feature.NamedUnknown {
		return errScriptUnknown
	}
	return fmt.Errorf("%w: '%.128s'", errScriptUnknown, name)
}

package store

import (
	"crypto/sha1"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/lua"
)

// newEnvironment returns the globals of scripts. The table "redis" is how they use the store.
func newEnvironment() *lua.Environment {
	env := lua.NewEnvironment()
	env.Set("redis", lua.NewLibrary(redisFunctions, map[string]lua.Value{
		"LOG_DEBUG": 0.0, "LOG_VERBOSE": 1.0, "LOG_NOTICE": 2.0, "LOG_WARNING": 3.0,
		"REPL_NONE": 0.0, "REPL_AOF": 1.0, "REPL_SLAVE": 2.0, "REPL_REPLICA": 2.0, "REPL_ALL": 3.0,
		"REDIS_VERSION": "7.0.15", "REDIS_VERSION_NUM": 7<<16 + 15.0,
	}))
	return env
}

var redisFunctions = map[string]lua.Native{
	"call": func(c lua.Call) []lua.Value {
		result := callCommand(c)
		if t, ok := result.(*lua.Table); ok && t.Get("err") != nil {
			c.Raise(t)
		}
		return []lua.Value{result}
	},
	"pcall":         func(c lua.Call) []lua.Value { return []lua.Value{callCommand(c)} },
	"acl_check_cmd": checkCommand,
	"breakpoint":    func(lua.Call) []lua.Value { return []lua.Value{false} },
	"debug":         func(lua.Call) []lua.Value { return nil },
	"error_reply":   errorReply,
	"log":           logLine,
	// Scripts are replicated by running them on every replica.
	"replicate_commands": func(lua.Call) []lua.Value { return []lua.Value{true} },
	"set_repl":           setReplication,
	"setresp":            setProtocol,
	"sha1hex":            sha1Hex,
	"status_reply": func(c lua.Call) []lua.Value {
		charge(c.Run, tableSteps)
		c.Allocate(fieldTableBytes)
		text, ok := c.Arg(1).(string)
		if !ok || len(c.Args) != 1 {
			return []lua.Value{errorTable("ERR wrong number or type of arguments")}
		}
		return []lua.Value{field("ok", text)}
	},
}

func field(name string, value lua.Value) *lua.Table {
	t := new(lua.Table)
	t.Set(name, value)
	return t
}

func errorTable(text string) *lua.Table { return field("err", text) }

// commandError returns the error of a command. Scripts that iterate over it see Redis's fields in
// Redis's order.
func commandError(text string) *lua.Table {
	t := field("ignore_error_stats_update", true)
	t.Set("err", text)
	return t
}

// arguments returns the arguments of a call as those of a command. The slice is valid until the
// next call.
func arguments(c lua.Call) (args [][]byte, err error) {
	if len(c.Args) == 0 {
		return nil, errScriptEmpty
	}
	scripts := &c.Host.(*scriptCall).scripts
	scripts.args = slices.Grow(scripts.args[:0], len(c.Args))
	args = scripts.args
	for i, arg := range c.Args {
		switch arg := arg.(type) {
		case string:
			if i == 0 || c.Level < feature.ScriptBytes { // else the command pays
				c.Spend(len(arg) / 4)
			}
			args = append(args, bytesOf(arg))
		case float64:
			args = append(args, bytesOf(lua.FormatFloat(arg, 'g', 17)))
		default:
			return nil, errScriptArgs
		}
	}
	return args, nil
}

// callCommand runs a command and returns its reply. An error is a table with the field "err".
func callCommand(c lua.Call) lua.Value {
	args, err := arguments(c)
	if err != nil {
		charge(c.Run, tableSteps+argumentSteps*len(c.Args))
		c.Allocate(fieldTableBytes)
		return errorTable(err.Error())
	}
	s := c.Host.(*scriptCall)
	reply, err := s.command(args)
	if s.refusal != nil {
		c.Spend(-1) // which ends the script, also within pcall
	}
	if err != nil {
		charge(c.Run, tableSteps+argumentSteps*len(args))
		c.Allocate(fieldTableBytes)
		text := err.Error()
		chargeNew(c.Run, len(text)) // it may quote an argument
		return commandError(text)
	}
	s.pay(c.Run, len(args), len(reply))
	r := scriptReader{c, reply}
	return r.value()
}

// What a command and each of its arguments cost a script, without the reply.
const (
	commandSteps  = 50
	argumentSteps = 25
	tableSteps    = 60 // a new table with an error or a status
)

func checkCommand(c lua.Call) []lua.Value {
	charge(c.Run, argumentSteps*len(c.Args))
	args, err := arguments(c)
	if err != nil {
		c.Raise(errorTable(err.Error()))
	}
	if c.Host.(*scriptCall).lookup(args[0]) == nil {
		c.Raise(errorTable("ERR Invalid command passed to redis.acl_check_cmd()"))
	}
	return []lua.Value{true}
}

// errorReply returns an error for a client. One without a code gets ERR.
func errorReply(c lua.Call) []lua.Value {
	text, ok := c.Arg(1).(string)
	charge(c.Run, tableSteps+len(text)/4)
	c.Allocate(fieldTableBytes + len(text))
	if !ok || len(c.Args) != 1 {
		return []lua.Value{errorTable("ERR wrong number or type of arguments")}
	}
	text = strings.TrimPrefix(lua.EndAtZero(text), "-")
	code, message, ok := strings.Cut(text, " ")
	if !ok {
		code, message = "ERR", text
	}
	return []lua.Value{errorTable(code + " " + strings.Trim(message, "\r\n"))}
}

// firstNumber returns the first argument as a number.
func firstNumber(c lua.Call) (number float64, ok bool) {
	text, _ := c.Arg(1).(string)
	charge(c.Run, floatSteps(text)/luaStepSteps)
	return lua.ToNumber(c.Arg(1))
}

// logLine implements redis.log. It only validates its arguments, since every replica would log the
// same line.
func logLine(c lua.Call) []lua.Value {
	level, ok := firstNumber(c)
	switch {
	case len(c.Args) < 2:
		c.Raise(errorTable("ERR redis.log() requires two arguments or more."))
	case !ok:
		c.Raise(errorTable("ERR First argument must be a number (log level)."))
	case level < 0 || level > 3:
		c.Raise(errorTable("ERR Invalid debug level."))
	}
	return nil
}

func setReplication(c lua.Call) []lua.Value {
	flags, _ := firstNumber(c)
	switch {
	case len(c.Args) != 1:
		c.Raise(errorTable("ERR redis.set_repl() requires two arguments."))
	case flags < 0 || flags > 3:
		c.Raise(errorTable("ERR Invalid replication flags." +
			" Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE."))
	}
	return nil
}

func setProtocol(c lua.Call) []lua.Value {
	number, _ := firstNumber(c)
	version := lua.ToInt(number)
	switch {
	case len(c.Args) != 1:
		c.Raise(errorTable("ERR redis.setresp() requires one argument."))
	case version != 2 && version != 3:
		c.Raise(errorTable("ERR RESP version must be 2 or 3."))
	}
	c.Host.(*scriptCall).protocol = int(version)
	return nil
}

func sha1Hex(c lua.Call) []lua.Value {
	if len(c.Args) != 1 {
		c.Raise(errorTable("ERR wrong number of arguments"))
	}
	text, _ := lua.ToString(c.Args[0])
	c.Spend(len(text) / 8)
	charge(c.Run, 20)
	c.Allocate(2 * sha1.Size)
	return []lua.Value{hashScript(bytesOf(text))}
}

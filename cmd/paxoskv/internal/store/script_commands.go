package store

import (
	"crypto/fips140"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"strings"

	"github.com/tidwall/btree"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/lua"
)

var scriptCommands = []commandRow{
	{"eval", -3, NoScript | Movable, 0, 0, 0, eval(false, false)},
	{"eval_ro", -3, Reads | NoScript | Movable, 0, 0, 0, eval(false, true)},
	{"evalsha", -3, NoScript | Movable, 0, 0, 0, eval(true, false)},
	{"evalsha_ro", -3, Reads | NoScript | Movable, 0, 0, 0, eval(true, true)},
	{"script", -2, 0, 0, 0, 0, manageScripts},
}

// scripts has the scripts that clients can call by their SHA1. The texts are replicated.
type scripts struct {
	known dict[*knownScript] // by SHA1 in hexadecimal
	bytes int
	// evictable has the hashes of the scripts that only EVAL has brought, by knownScript.used.
	evictable      *btree.Map[uint64, string]
	evictableBytes int // their part of bytes

	env *lua.Environment
	run *lua.Run
	// compiled has the scripts whose function is kept, in a ring. next is the oldest.
	compiled [maxCompiled]*knownScript
	next     int
	scratch  []byte   // buffer for the replies to a script's commands
	args     [][]byte // buffer for their arguments
	paid     round
}

// round is a part of a request in which each script is charged once for compilation. The cache
// differs between replicas, so a cached script is charged too.
type round struct {
	number  uint64 // it differs between replicas: only equality counts
	scripts int    // scripts charged in this round
}

func (r *round) renew() { *r = round{number: r.number + 1} }

type knownScript struct {
	hash, text string
	function   *lua.Function // nil: to be compiled
	flags      scriptFlags   // set with function
	paid       uint64        // round.number when it was last charged for compilation
	used       uint64        // orders evictable scripts by their last use; 0: it stays
}

func (script *knownScript) size() int { return len(script.text) + entrySize }

const maxCompiled = 256

// What each byte of a script costs when it is compiled. Package lua refuses a longer script unread.
const (
	compileSteps = 400
	compileBytes = 32
	maxScriptLen = 256 << 10
)

func newScripts() scripts {
	env := newEnvironment()
	return scripts{known: newDict[*knownScript](), evictable: new(btree.Map[uint64, string]),
		env: env, run: env.NewRun()}
}

func hashScript(text []byte) string {
	var sum [sha1.Size]byte
	fips140.WithoutEnforcement(func() { sum = sha1.Sum(text) }) // Redis's protocol prescribes it
	return hex.EncodeToString(sum[:])
}

// learn returns a script, which it compiles and adds if it is new.
func (c *call) learn(hash string, text []byte) (*knownScript, error) {
	s := &c.scripts
	script, ok := s.known.get(hash)
	if !ok {
		if c.granted.isSized() {
			c.allocateBriefly(lua.ParserBytes(len(text)))
		}
		script = &knownScript{hash: hash, text: string(text)}
	}
	if !ok || script.paid != s.paid.number {
		length := min(len(script.text), maxScriptLen)
		c.retain(compileSteps*(100+length), compileBytes*length)
		s.paid.scripts++
		if s.paid.scripts > maxCompiled/2 { // renew before the cache evicts a charged script
			s.paid.renew()
		}
		script.paid = s.paid.number
	}
	if script.function == nil {
		if err := s.compile(script, c.level); err != nil {
			return nil, err
		}
		s.trimCompiled(c.granted.maxCode)
	}
	if !ok {
		s.add(script)
	}
	return script, nil
}

func (s *scripts) add(script *knownScript) {
	s.known.set(script.hash, script)
	s.bytes += script.size()
}

// compile compiles and caches a script, evicting the oldest.
func (s *scripts) compile(script *knownScript, level uint32) error {
	flags, body, err := parseShebang(script.text, level)
	if err != nil {
		return err
	}
	script.flags = flags
	script.function, err = s.env.Compile(body, "@user_script")
	if err != nil {
		return errors.New("ERR Error compiling script (new function): " + err.Error())
	}
	if oldest := s.compiled[s.next]; oldest != nil {
		oldest.function = nil
	}
	s.compiled[s.next] = script
	s.next = (s.next + 1) % maxCompiled
	return nil
}

// trimCompiled drops the oldest compiled scripts until the rest takes at most limit bytes. It keeps
// those of the current round, which are not charged again.
func (s *scripts) trimCompiled(limit int) {
	for i := range maxCompiled {
		at := &s.compiled[(s.next+maxCompiled-1-i)%maxCompiled]
		if *at == nil {
			continue
		}
		limit -= compileBytes * len((*at).text)
		if limit < 0 && (*at).paid != s.paid.number {
			(*at).function = nil
			*at = nil
		}
	}
}

func eval(byHash, readOnly bool) func(c *call) error {
	return func(c *call) error { return c.eval(byHash, readOnly) }
}

// eval runs a script that is named by its text or its hash. Then come the number of keys, the keys,
// and other arguments.
func (c *call) eval(byHash, readOnly bool) error {
	args := c.args[3:]
	keys, err := parseInt(c.args[2])
	switch {
	case err != nil:
		return err
	case keys > int64(len(args)):
		return errors.New("ERR Number of keys can't be greater than number of args")
	case keys < 0:
		return errors.New("ERR Number of keys can't be negative")
	}
	hash := strings.ToLower(string(c.args[1]))
	if !byHash {
		hash = hashScript(c.args[1])
	}
	_, known := c.scripts.known.get(hash)
	switch {
	case byHash && !known:
		return redisError("NOSCRIPT No matching script. Please use EVAL.")
	case c.reading && !known:
		c.volatile = true // all replicas have to learn the script
		return nil
	}
	isFull := c.isFull()
	if !known && isFull && c.level < feature.MemoryCheckAtStart {
		return errMemory
	}
	script, err := c.learn(hash, c.args[1])
	if err != nil {
		return err
	}
	if c.level >= feature.ScriptEviction && !c.reading && (!known || script.used != 0) {
		c.scripts.noteUse(script)
	}
	if err := script.flags.refusal(readOnly, isFull); err != nil {
		return err
	}
	// As in Redis, maxmemory stops no script halfway.
	defer func(outer bool) { c.mayGrow = outer }(c.mayGrow)
	c.mayGrow = c.level >= feature.MemoryCheckAtStart && (!isFull || script.flags.allowOOM)
	return c.allOrNothing(func() error {
		return c.runScript(script, args[:keys], args[keys:], readOnly || script.flags.noWrites)
	})
}

var scriptArities = arities{"load": 3, "exists": -3, "flush": -2, "kill": 2, "debug": 3, "help": 2}

func manageScripts(c *call) error {
	if c.inScript {
		return errScriptRefused
	}
	name, err := scriptArities.check("script", c.args)
	if err != nil {
		return err
	}
	switch name {
	case "load":
		if c.level < feature.MemoryCheckAtStart && c.isFull() {
			return errMemory
		}
		hash := hashScript(c.args[2])
		if _, known := c.scripts.known.get(hash); !known && c.hasOutgrown(0) {
			return errMemory
		}
		script, err := c.learn(hash, c.args[2])
		if err != nil {
			return err
		}
		c.scripts.pin(script)
		c.changing = true
		c.out.Text(script.hash)
	case "exists":
		c.out.Array(len(c.args) - 2)
		for _, hash := range c.args[2:] {
			_, ok := c.scripts.known.get(strings.ToLower(string(hash)))
			c.out.Bool(ok)
		}
	case "flush":
		mode := "sync"
		if len(c.args) > 2 {
			mode = strings.ToLower(string(c.args[2]))
		}
		if len(c.args) > 3 || mode != "sync" && mode != "async" {
			return errors.New("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		}
		c.retain(200_000, 64<<10) // a new environment
		if old := c.scripts; c.undo.number != 0 {
			c.undo.add(func() { c.scripts = old })
		}
		c.scripts = newScripts()
		c.out.Simple("OK")
	case "kill": // a command never runs while a script does
		return redisError("NOTBUSY No scripts in execution right now.")
	case "debug":
		switch strings.ToLower(string(c.args[2])) {
		case "no":
			c.out.Simple("OK")
		case "yes", "sync":
			return errors.New("ERR a replicated script cannot be debugged")
		default:
			return errors.New("ERR Use SCRIPT DEBUG YES/SYNC/NO")
		}
	case "help":
		c.out.Array(1)
		c.out.Simple("SCRIPT DEBUG NO | EXISTS sha1 [sha1 ...] | FLUSH [ASYNC|SYNC] | KILL | LOAD script")
	}
	return nil
}

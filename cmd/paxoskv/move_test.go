package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

var movedKeys = flag.Int("keys", 1200, "how many keys TestMoveInAndOut moves")

// moving is an import or an export that runs.
type moving struct {
	t *testing.T
	*systemtest.Process
}

func startMoving(t *testing.T, c *exec.Cmd) *moving {
	t.Helper()
	return &moving{t, systemtest.Start(t, c)}
}

func (m *moving) awaitInStep() {
	m.t.Helper()
	if !m.Prints("in step with") {
		m.succeeds("in step with")
	}
}

func (m *moving) signal(s os.Signal) { must(m.t, m.Cmd.Process.Signal(s)) }

// succeeds waits for the end, and checks that the output has some words.
func (m *moving) succeeds(want ...string) *moving {
	m.t.Helper()
	if err := m.Wait(); err != nil || !hasAll(m.Stdout.String()+m.Said(), want) {
		m.t.Fatalf("%q: %v, want %q, got\n%s%s", m.Cmd.Args[1:], err, want, &m.Stdout, &m.Stderr)
	}
	return m
}

// fails waits for the end, and checks that the error is one line with some words.
func (m *moving) fails(want ...string) {
	m.t.Helper()
	if err, said := m.Wait(), &m.Stderr; err == nil || strings.Count(said.String(), "\n") != 1 ||
		!hasAll(said.String(), want) || strings.Contains(m.Stdout.String(), "done:") {
		m.t.Errorf("%q: %v, want a line with %q, got\n%s%s", m.Cmd.Args[1:], err, want,
			&m.Stdout, said)
	}
}

func hasAll(text string, parts []string) bool {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return false
		}
	}
	return true
}

func importing(t *testing.T, source, store string, flags ...string) *moving {
	t.Helper()
	return startMoving(t, command(append([]string{"import", source, "--to", store}, flags...)...))
}

func exporting(t *testing.T, file, store string, flags ...string) *moving {
	t.Helper()
	return startMoving(t, command(append([]string{"export", file, "--from", store}, flags...)...))
}

// writes has commands for each of redistest.Kinds. K is a key, and N a number.
var writes = [][]string{
	{"APPEND K N", "SET K N EX 90000", "SET K N KEEPTTL", "GETEX K PX 90000000", "SETBIT K N 1",
		"GETSET K N", "GETDEL K", "SETEX K 90000 N", "SETNX K N", "GETEX K PERSIST", "MSET K N b N",
		"INCRBYFLOAT float 0.N", "EVAL redis.call('incr','a');redis.call('expire','a',90000) 0"},
	{"LPUSH K N", "RPOP K", "LMOVE K queue LEFT RIGHT", "LTRIM queue 0 N", "SORT K ALPHA STORE sorted",
		"BLMPOP 0.01 1 K LEFT COUNT 2", "BRPOPLPUSH K queue 0.01"},
	{"SADD K N", "SPOP K", "SPOP K 2", "SUNIONSTORE union K", "SMOVE K union 0"},
	{"ZADD K 0.N N", "ZPOPMIN K", "ZMPOP 1 K MAX", "ZINCRBY K 1 member", "ZREMRANGEBYSCORE K 0 N"},
	{"HSET K N N", "HINCRBYFLOAT K float 0.N", "HDEL K 0"},
	{"XADD K * a N", "XADD K MAXLEN ~ 2 LIMIT 200 * b N", "XTRIM K MAXLEN 3", "XDEL K 1-9",
		"XGROUP CREATE K g 0", "XACK K g 1-9", "XREADGROUP GROUP g bob NOACK STREAMS K >",
		asConsumer + "redis.call('xreadgroup','group','g','eve','count',1,'streams',KEYS[1],'>') 1 K",
		asConsumer + "redis.call('xautoclaim',KEYS[1],'g','eve',0,0) 1 K"},
}

// asConsumer starts a script. Redis does not replicate a consumer whose reads were all empty.
const asConsumer = "EVAL redis.call('xgroup','createconsumer',KEYS[1],'g','eve');"

var writesOfAll = []string{"DEL K", "EXPIRE K 9000N", "PERSIST K", "MOVE K 2", "RENAME K K:renamed",
	"COPY K copy DB 3 REPLACE", "PUBLISH news N"}

// write sends some writes of all kinds, of which some are a transaction. Some get errors.
func write(c *redistest.Client, r *rand.Rand, keys int) (n int) {
	var commands [][]string
	for i := range 50 {
		key := r.IntN(keys)
		lines := writes[key%len(writes)]
		if r.IntN(5) == 0 {
			lines = writesOfAll
		}
		args := strings.Fields(lines[r.IntN(len(lines))])
		for j, arg := range args {
			if arg == "K" || arg == "K:renamed" {
				args[j] = fmt.Sprint("key:", key, arg[1:])
			} else if strings.Trim(arg, "0.9") == "N" {
				args[j] = strings.Replace(arg, "N", fmt.Sprint(r.IntN(100)), 1)
			}
		}
		commands = append(commands, args)
		if i == 44 {
			commands = append(commands, []string{"MULTI"})
		}
	}
	c.Pipe(append(commands, []string{"EXEC"})...)
	return 50
}

// notPassedOn lists the stream fields that Redis neither replicates nor writes to its AOF.
var notPassedOn = []string{"seen-time", "active-time", "entries-read", "lag"}

// Keys of every type come in from a Redis that takes writes all the time. Their export from another
// replica, loaded into a Redis, is the same.
func TestMoveInAndOut(t *testing.T) {
	tier.System(t)
	t.Parallel()
	source := redistest.Start(t)
	source.Fill(*movedKeys)
	l := startThree(t, freePorts(t), t.TempDir())
	defer l.end()
	replicas := l.list().Replicas
	m := importing(t, "redis://"+source.Address, replicas[0].Addr)
	inStep, r, written := make(chan bool), rand.New(rand.NewPCG(1, 2)), 0
	go func() { m.Prints("in step with"); close(inStep) }()
	for after := 0; after < 40; time.Sleep(10 * time.Millisecond) {
		written += write(source.Client, r, *movedKeys)
		select {
		case <-inStep:
			after++
		default:
		}
	}
	m.signal(os.Interrupt)
	began := time.Now()
	m.succeeds("in step with", "switch the clients over now")
	t.Logf("%d writes meanwhile; %v from Ctrl-C to the end\n%s", written, time.Since(began),
		&m.Stdout)
	file := filepath.Join(t.TempDir(), "dump.rdb")
	t.Log(exporting(t, file, replicas[1].Addr).succeeds("done: ").Stdout.String())
	want := source.Describe(notPassedOn...)
	redistest.Load(t, file).Has(want, notPassedOn...)
	t.Logf("%d keys are the same in both", len(want))
}

// Files of each kind come in, and the store shows what the Redis showed.
func TestLongImportFiles(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	address, _ := startAlone(t)
	source := redistest.Start(t, "--appendonly", "yes", "--appendfsync", "no",
		"--aof-timestamp-enabled", "yes", "--appendfilename", "my.aof")
	source.Fill(300)
	want := source.Describe("active-time")
	importing(t, source.Save(), address).succeeds(fmt.Sprintf("has %d keys", len(want)))
	store := redistest.Dial(t, address)
	store.Has(want, "active-time")

	r, dir := rand.New(rand.NewPCG(1, 2)), filepath.Join(source.Dir, "appendonlydir")
	for _, preamble := range []string{"yes", "no"} {
		source.Must("CONFIG SET aof-use-rdb-preamble "+preamble, "BGREWRITEAOF")
		await(t, "the file is rewritten", func() bool {
			return hasAll(source.Must("INFO persistence").(string),
				[]string{"aof_rewrite_in_progress:0", "aof_rewrite_scheduled:0"})
		})
		for range 20 {
			write(source.Client, r, 300)
		}
		source.Do("RESTORE", "restored", "90000000", source.Must("DUMP a").(string), "REPLACE")
		// Redis's own commands for a stream lose pending entries that it no longer has.
		loaded := redistest.Start(t, "--dir", source.Dir, "--appendonly", "yes",
			"--appendfilename", "my.aof")
		want = loaded.Describe(notPassedOn...)
		loaded.Kill()
		importing(t, dir, address, "--flush").succeeds("done: ")
		store.Has(want, notPassedOn...)
	}

	var old []byte // one file, as before Redis 7, and from a pipe
	parts, _ := filepath.Glob(dir + "/my.aof.*.aof")
	for _, kind := range []string{".base.", ".incr."} {
		for _, path := range parts {
			if strings.Contains(path, kind) {
				old = append(old, read(t, path)...)
			}
		}
	}
	c := command("import", "/dev/stdin", "--to", address, "--flush")
	c.Stdin = strings.NewReader(string(old))
	startMoving(t, c).succeeds("done: ")
	store.Has(want, notPassedOn...)
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return data
}

// A key whose TTL was extended survives, however late the store receives the extension.
func TestLateExtension(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	source := redistest.Start(t, "--repl-diskless-sync", "no")
	m := importing(t, "unix://"+source.Socket, address)
	m.awaitInStep()
	m.signal(syscall.SIGSTOP)
	awaitStop(t, m.Cmd.Process.Pid)
	source.Must("MULTI", "SET session 1 PX 50", "SET brief 1 PX 50", "RENAME session renamed",
		"PEXPIREAT renamed "+fmt.Sprint(redistest.Far), "EXEC")
	await(t, "the first deadline is over", func() bool { return source.Must("GET brief") == nil })
	m.signal(syscall.SIGCONT)
	m.signal(os.Interrupt)
	m.succeeds("the store has 1 key ")
	redistest.Dial(t, address).Has(source.Describe())
}

// Redis's tools move keys in and out: MIGRATE, DUMP with RESTORE, and redis-cli --rdb.
func TestRedisTools(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	source, store := redistest.Start(t), redistest.Dial(t, address)
	source.Fill(60)
	source.Must("SELECT 1", "FLUSHDB", "SELECT 15", "FLUSHDB", "SELECT 0")
	for _, key := range source.Must("KEYS *").([]any) { // MIGRATE sends only the time left
		source.Do("PERSIST", key.(string))
	}
	want := source.Describe("active-time")
	await(t, "the store has RESTORE", func() bool {
		return strings.HasPrefix(ask(address, "RESTORE k -1 x"), "-ERR Invalid TTL")
	})
	host, port, _ := strings.Cut(address, ":")
	for i := range 60 {
		source.Must(fmt.Sprintf("MIGRATE %s %s key:%d 0 300000", host, port, i))
	}
	store.Has(want, "active-time")
	for i := range 60 {
		key := fmt.Sprint("key:", i)
		source.MustPipe([]string{"RESTORE", key, "0", store.Must("DUMP " + key).(string)})
	}
	source.Has(want, "active-time")
	file := filepath.Join(t.TempDir(), "dump.rdb")
	if out, err := exec.Command("redis-cli", "-h", host, "-p", port, "--rdb", file).
		CombinedOutput(); err != nil {
		t.Fatalf("redis-cli: %v\n%s", err, out)
	}
	redistest.Load(t, file).Has(want, "active-time")

	help, err := exec.Command("redis-cli", "-h", host, "-p", port, "help", "zadd").CombinedOutput()
	if err != nil || !strings.Contains(string(help), "score member") {
		t.Errorf("redis-cli help zadd: %v\n%s", err, help)
	}
}

// A value that is larger than any command goes out and comes in again.
func TestLongLargeValues(t *testing.T) {
	tier.Long(t)
	address, _ := startAlone(t)
	source := redistest.Start(t, "--rdbcompression", "no")
	source.Must("SETRANGE text 70000000 x", "PEXPIREAT text "+fmt.Sprint(redistest.Far))
	for i := range 70 {
		source.Do("HSET", "hash", fmt.Sprint(i), strings.Repeat("x", 1<<20))
	}
	importing(t, source.Save(), address).succeeds("has 2 keys")
	file := filepath.Join(t.TempDir(), "dump.rdb")
	exporting(t, file, address).succeeds("has 2 keys")
	redistest.Load(t, file).Has(source.Describe())
	source.Do("RPUSH", "list", "small", strings.Repeat("x", 64<<20))
	importing(t, source.Save(), address, "--flush").fails(`key "list" is too large`,
		"nothing was imported")
	importing(t, source.Save(), address, "--flush", "--skip").succeeds(`key "list"`, "has 2 keys")
}

package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/resp"
	"wirepaxos/internal/tier"
)

// writeFile writes a file into a new directory.
func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// appendOnly returns an append-only file with some lines of words.
func appendOnly(lines ...string) string {
	var b []byte
	for _, line := range lines {
		b = resp.Append(b, strings.Fields(line)...)
	}
	return string(b)
}

const untouched = "; nothing was imported"

// A bad file leaves the store as it was, also with --flush.
func TestBadFiles(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	source := redistest.Start(t, "--databases", "20")
	source.Must("SET first 1", "SELECT 1", "RPUSH last a b c")
	good := string(read(t, source.Save()))
	importing(t, source.Save(), address).succeeds("has 2 keys")
	store := redistest.Dial(t, address)
	before := store.Describe()
	source.Must("SELECT 16", "SET beyond 1")
	source.MustPipe([]string{"FUNCTION", "LOAD",
		"#!lua name=lib\nredis.register_function('f', function() end)"})
	missing := writeFile(t, "other.rdb", string(read(t, source.Save())))
	manifest := writeFile(t, "a.aof.manifest", "file a.aof.1.incr.aof seq 1 type i\n")
	part := filepath.Join(filepath.Dir(manifest), "a.aof.2.incr.aof")
	must(t, os.WriteFile(part, nil, 0o600))
	halfDone := appendOnly("SET a 1", "MULTI", "SET b 1")
	for _, test := range []struct{ path, text, want string }{
		{"", good[:len(good)-12], `in key "last" of database 1: the data is cut off`},
		{"", good[:len(good)-3], `after key "last" of database 1: the data is cut off`},
		{"", string(resp.Append(nil, "x\nforged \x1b[2J", "key")), `X\nFORGED \x1b[2J`},
		{"", strings.Replace(good, "first", "First", 1), "the checksum is wrong"},
		{"", "VALKEY081\x18\x03odd\x00", `key "odd": paxoskv cannot read values of type 24 in Valkey`},
		{"", "REDIS0009\x07\x01j\x00\x00", `key "j": paxoskv has no values of the module type`},
		{"", "", "is empty"},
		{"", "# access denied\n", "is empty"},
		{"", good + strings.Repeat("a", 41), "is cut off"},
		{"", strings.TrimSuffix(gzipped(good), "\x00"), "cannot decompress it"},
		{"", zstandard(good)[:len(zstandard(good))-1], "cannot decompress it"},
		{"", appendOnly("HSETEX h PXAT 5 FIELDS 1 f v"), "no fields of hashes that expire"},
		{"", "hello", "neither an RDB file nor an append-only file"},
		{"", halfDone, "is cut off in the command or transaction from byte 27 on"},
		{"", good + appendOnly("SET a 1") + "junk\n", "is damaged after byte"},
		{"", appendOnly("SET a 1", "PFADD seen x"), `PFADD of key "seen": paxoskv has no such command`},
		{"", appendOnly("SETEX a 1"), `SETEX of key "a": ERR wrong number of arguments`},
		{missing, "", `library "#!lua name=lib": paxoskv has no functions (--skip leaves it out)`},
		{"nosuch.rdb", "", "nosuch.rdb does not exist"},
		{t.TempDir(), "", "has no *.rdb, *.aof or manifest"},
		{manifest, "", "a.aof.1.incr.aof: no such file"},
		{part, "", "is one part of an append-only file: name its directory"},
		{writeFile(t, "a.manifest", "file ../a seq 1 type b\n"), "", "is damaged: it has the line"},
	} {
		if test.path == "" {
			test.path = writeFile(t, "file", test.text)
			piping(t, test.text, address).fails(test.want, untouched)
		}
		importing(t, test.path, address, "--flush").fails(test.want, untouched)
	}
	importing(t, missing, address).fails("has 2 keys: --flush deletes all of them first", untouched)
	store.Has(before)

	importing(t, missing, address, "--flush", "--skip").succeeds("has 2 keys", "left out: 2",
		"no functions", `key "beyond" of database 16: paxoskv has only the databases 0 to 15`)
	importing(t, writeFile(t, "a", halfDone), address, "--flush", "--skip").succeeds("has 1 key ",
		"is cut off")
	importing(t, writeFile(t, "a", appendOnly("SET a x", "INCR a")), address, "--flush").fails(
		`the store refuses INCR of key "a": ERR value is not an integer`, untouched)
	expired := "REDIS0004\xfc\x01\x00\x00\x00\x00\x00\x00\x00\x00\x01a\x01b\xff"
	importing(t, writeFile(t, "a", expired), address, "--flush").succeeds("has 0 keys",
		"without 1 that had expired")
	importing(t, writeFile(t, "a", expired+appendOnly("PERSIST a", "SET c 1 PXAT 1")), address).
		succeeds("has 1 key ")
}

// A server that cannot be copied gets one line, and passwords are never shown.
func TestBadServers(t *testing.T) {
	tier.System(t)
	certificate, key := selfSigned(t)
	ca, secret := writeFile(t, "cert.pem", string(certificate)), writeFile(t, "secret", "s3cret\n")
	address, _ := startAlone(t, "--password-file", secret, "--max-memory", "1kb", "--tls-cert", ca,
		"--tls-key", writeFile(t, "key.pem", string(key)))
	store, access := "rediss://"+address, []string{"--password-file", secret, "--tls-ca", ca}
	source := redistest.Start(t)
	source.Must("SET a 1", "CONFIG SET requirepass s3cret")
	node := redistest.Start(t, "--cluster-enabled", "yes", "--cluster-port", "PORT")
	from := "redis://:s3cret@" + source.Address
	for _, test := range []struct{ source, want string }{
		{"redis://" + source.Address, "wants a password: name a file that has it with --source-pass"},
		{"redis://:s3cret2@" + source.Address, "refuses the password"},
		{"redis://:s3cret@" + source.Address + "/3", "names a database, but all are copied"},
		{"redis://:s3cret@[", "an address is malformed"},
		{"unix://" + t.TempDir() + "/none", "cannot reach"},
		{"redis://" + node.Address, "is a node of a cluster"},
		{store, "name its authority's certificate with --source-tls-ca"},
	} {
		m := importing(t, test.source, store, access...)
		m.fails(test.want, untouched)
		if strings.Contains(m.Said(), "s3cret") {
			t.Errorf("the password is shown: %s", &m.Stderr)
		}
	}
	importing(t, store, store, append(access, "--source-tls-ca", ca, "--source-password-file",
		secret)...).fails("is a paxoskv: export it")
	importing(t, from, store, "--tls-ca", ca).fails("wants a password", " --password-file")
	importing(t, from, from, "--flush").fails("is no paxoskv", untouched)
	importing(t, from, store, append(access, "--once")...).succeeds("done: the store has 1 key ")
	exporting(t, filepath.Join(t.TempDir(), "a.rdb"), store, access...).succeeds("has 1 key ")
	source.Fill(60)
	importing(t, from, store, append(access, "--flush")...).fails("its maxmemory is", untouched)
}

// cutOff returns the address of a proxy that disconnects after n bytes from the server.
func cutOff(t *testing.T, address string, n int64) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	server, err := net.Dial("tcp", address)
	must(t, err)
	go func() {
		defer server.Close()
		if client, err := l.Accept(); err == nil {
			go func() {
				_, _ = io.CopyN(client, server, n)
				_ = client.(*net.TCPConn).CloseWrite()
			}()
			_, _ = io.Copy(server, client)
			client.Close()
		}
	}()
	return l.Addr().String()
}

// When something ends too early, the line says what the store has.
func TestLongBrokenImports(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	address, process := startAlone(t)
	source := redistest.Start(t, "--repl-ping-replica-period", "3600")
	from := "redis://" + source.Address
	source.Fill(60)
	importing(t, "redis://"+cutOff(t, source.Address, 200_000), address, "--flush").fails(
		"has closed the connection: at byte", ` key "`, "client-output-buffer-limit",
		"the store has only a part")
	store := redistest.Dial(t, address)
	store.Must("SET precious 1")
	before := store.Describe()
	importing(t, "redis://"+cutOff(t, source.Address, 200_000), address, "--flush").fails(untouched)
	store.Has(before)
	source.Must("FLUSHALL", "SET a 1 PXAT "+fmt.Sprint(redistest.Far))

	m := importing(t, from, address, "--flush")
	m.awaitInStep()
	source.Must("CLIENT KILL TYPE replica")
	m.fails("has closed the connection", "the store has 1 key ", "perhaps not the last writes")
	redistest.Dial(t, address).Has(source.Describe())

	m = importing(t, from, address, "--flush")
	m.awaitInStep()
	source.Must("PFADD seen x")
	m.fails(`PFADD of key "seen"`, "the store has only a part")
	source.Must("DEL seen")

	// The store stands still from Ctrl-C on, so the last write comes before the end.
	m = importing(t, from, address, "--flush")
	m.awaitInStep()
	source.Must("SET b 1")
	await(t, "the source hears that the store has all", func() bool {
		role := source.Must("ROLE").([]any)
		online := role[2].([]any)
		return len(online) > 0 && fmt.Sprint(role[1]) == online[0].([]any)[2]
	})
	process.Pause()
	awaitStop(t, process.Cmd.Process.Pid)
	m.signal(os.Interrupt)
	m.Prints("taking the last writes")
	source.Must("SET c 1")
	process.Resume()
	m.fails("clients still write to", "but not those writes")

	source.Must("CONFIG SET repl-diskless-sync-delay 3600")
	m = importing(t, from, address, "--flush")
	m.Prints("waiting for")
	m.signal(os.Interrupt)
	m.fails("interrupted" + untouched)
	source.Must("CONFIG SET repl-diskless-sync-delay 0")

	m = importing(t, from, address, "--flush")
	m.awaitInStep()
	process.Kill()
	await(t, "the store is gone", func() bool { return ask(address, "PING") == "" })
	source.Must("SET d 1")
	m.fails(address+` has closed the connection, at SET of key "d"`, "the store has only a part")
}

// An export that fails leaves the file before it, and nothing else.
func TestBrokenExports(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	await(t, "the store serves", func() bool {
		return ask(address, "SETRANGE a 3000000 x") == ":3000001"
	})
	check := func(file string) {
		t.Helper()
		if all, _ := os.ReadDir(filepath.Dir(file)); len(all) != 1 || string(read(t, file)) != "old" {
			t.Errorf("the directory has %v, and the file %.20q", all, read(t, file))
		}
	}
	file := writeFile(t, "dump.rdb", "old")
	exporting(t, file, cutOff(t, address, 2_000_000)).fails(file+" was not written",
		`has closed the connection`, `in key "a"`)
	exporting(t, filepath.Dir(file), address).fails("is no regular file")
	exporting(t, filepath.Dir(file)+"/none/a.rdb", address).fails("/none: no such file or directory")
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer silent.Close()
	m := exporting(t, file, silent.Addr().String())
	must(t, silent.(*net.TCPListener).SetDeadline(time.Now().Add(testTimeout)))
	c, err := silent.Accept()
	must(t, err)
	defer c.Close()
	m.signal(os.Interrupt)
	m.fails("was not written: interrupted")
	check(file)
	t.Run("full disk", func(t *testing.T) {
		file := filepath.Join(smallDisk(t, "1m"), "dump.rdb")
		must(t, os.WriteFile(file, []byte("old"), 0o600))
		exporting(t, file, address).fails("dump.rdb was not written: no space left on device")
		check(file)
	})
}

package main

import (
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/resp"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

func gzipped(text string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	fmt.Fprint(w, text)
	w.Close()
	return b.String()
}

func zstandard(text string) string {
	w, _ := zstd.NewWriter(nil)
	return string(w.EncodeAll([]byte(text), nil))
}

// piping replaces the store's keys by an import from standard input.
func piping(t *testing.T, text, store string, env ...string) *moving {
	c := command("import", "-", "--to", store, "--flush")
	c.Stdin, c.Env = strings.NewReader(text), append(c.Env, env...)
	return startMoving(t, c)
}

func TestBackupForms(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	source, store := redistest.Start(t), redistest.Dial(t, address)
	source.Must("SET a HYLL", "PFADD seen x")
	plain, want := string(read(t, source.Save())), source.Describe()
	must(t, os.WriteFile(source.Dir+"/temp-1.rdb", nil, 0o600))
	importing(t, source.Dir, address).succeeds(`"seen" is a HyperLogLog`, "reads 1 HyperLogLog")
	forms := []string{gzipped(plain), zstandard(plain)}
	for _, c := range []*exec.Cmd{command("export", "-", "--from", address),
		exec.Command("redis-cli", "-u", "redis://"+address, "--rdb", "-"),
		exec.Command("redis-cli", "-s", source.Socket, "--rdb", "-")} {
		out, err := c.Output()
		must(t, err)
		forms = append(forms, string(out))
	}
	tmp := t.TempDir()
	for _, form := range forms {
		piping(t, form, address, "TMPDIR="+tmp).succeeds()
		store.Has(want)
	}
	must(t, os.Remove(tmp)) // it is empty
	piping(t, plain, address, "TMPDIR="+tmp).fails("another directory in TMPDIR", untouched)

	source = redistest.Start(t, "--appendonly", "yes")
	source.Must("SET a 1")
	importing(t, source.Dir, address, "--flush").succeeds("has 1 key ")
	importing(t, filepath.Dir(source.Save()), address, "--flush").fails("and dump.rdb: name one")
}

func TestSourceWantsCertificate(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	certificate, private := selfSigned(t)
	ca, key := writeFile(t, "cert", string(certificate)), writeFile(t, "key", string(private))
	source := redistest.Start(t, "--tls-port", "PORT", "--tls-cert-file", ca, "--tls-key-file", key,
		"--tls-ca-cert-file", ca)
	port := source.Must("SET a 1", "CONFIG SET requirepass word", "CONFIG GET tls-port").([]any)[1]
	from := fmt.Sprint("rediss://word@127.0.0.1:", port)
	importing(t, from, address, "--source-tls-ca", ca).fails("certificate", "--source-tls-cert")
	importing(t, from, address, "--source-tls-ca", ca, "--source-tls-cert", ca, "--source-tls-key",
		key, "--once").succeeds("has 1 key ")
}

func TestSourceWithoutPSYNC(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	source, store := redistest.Start(t, "--rename-command", "PSYNC", ""), redistest.Dial(t, address)
	from := "redis://" + source.Address
	source.Fill(300)
	want := source.Describe("active-time")
	importing(t, from, address).succeeds("writers must be stopped", "done: ")
	refused := func(words string) bool {
		m := importing(t, from, address, "--flush")
		return m.Wait() != nil && hasAll(m.Said(), []string{words, untouched})
	}
	source.Must("ACL SETUSER default -dump")
	if !refused("refuses DUMP") {
		t.Error("a source without DUMP is taken")
	}
	store.Has(want, "active-time")

	source.Must("ACL SETUSER default +dump -replconf -pexpiretime", "FLUSHALL", "SET a 1 EX 90000")
	importing(t, from, address, "--flush").succeeds("has 1 key ")
	if left := store.Must("TTL a").(int64); left < 80000 || left > 100000 {
		t.Errorf("by PTTL the key has %d s", left)
	}
	systemtest.Start(t, exec.Command("redis-cli", "-s", source.Socket, "-r", "-1", "INCR", "n"))
	await(t, "a write is noticed", func() bool { return refused("clients wrote to") })
}

// Of five entries group g has 2 to 4 pending, and group h has 2. Neither has read the fifth.
func TestNewerStreamWrites(t *testing.T) {
	tier.System(t)
	address, _ := startAlone(t)
	store := redistest.Dial(t, address)
	before := appendOnly("XADD x 1 f v", "XADD x 2 f v", "XADD x 3 f v", "XADD x 4 f v",
		"XADD x 10 f v", "XGROUP CREATE x g 4", "XGROUP CREATE x h 4", "XCLAIM x g c 0 2 3 4 FORCE",
		"XCLAIM x h c 0 2 FORCE")
	for lines, want := range map[string]string{ // the entries, and those pending in g and h
		"XDELEX x IDS 2 1 2":                 "3 4 10 | 2 3 4 | 2 |",
		"XDELEX x delref IDS 1 2-0":          "1 3 4 10 | 3 4 | |",
		"XDELEX x IDS 3 1 2 10 ACKED":        "2 3 4 10 | 2 3 4 | 2 |",
		"XACKDEL x g IDS 2 1 2":              "1 3 4 10 | 3 4 | 2 |",
		"XACKDEL x g ACKED IDS 2 2 3":        "1 2 4 10 | 4 | 2 |",
		"XTRIM x MINID = 3 DELREF":           "3 4 10 | 3 4 | |",
		"XADD x DELREF MAXLEN 3 11 f v":      "4 10 11 | 4 | |",
		"XACK x g 3; XTRIM x MAXLEN 0 ACKED": "2 4 10 | 2 4 | 2 |",
	} {
		piping(t, before+appendOnly(strings.Split(lines, ";")...), address).succeeds()
		got := ""
		for _, ask := range []string{"XRANGE x - +", "XPENDING x g - + 9", "XPENDING x h - + 9"} {
			for _, entry := range store.Must(ask).([]any) {
				got += strings.TrimSuffix(entry.([]any)[0].(string), "-0") + " "
			}
			got += "| "
		}
		if got != want+" " {
			t.Errorf("%s: got %s, want %s", lines, got, want)
		}
	}
}

// Ordinary keys of later releases are imported, from a file and from a payload.
func TestLaterReleases(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	source, store := redistest.Start(t, "--rdbchecksum", "no"), redistest.Dial(t, address)
	source.Fill(36)
	want, body := source.Describe("active-time"), string(read(t, source.Save())[9:])
	for _, header := range []string{"REDIS0015", "VALKEY081"} {
		piping(t, header+body, address).succeeds()
		store.Has(want, "active-time")
	}
	payload := []byte("\x00\x01v\x0f\x00") // a string, in version 15
	sum := ^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), payload)
	restore := []string{"RESTORE", "k", "0", string(binary.LittleEndian.AppendUint64(payload, sum))}
	piping(t, string(resp.Append(nil, restore...)), address).succeeds("has 1 key ")
	importing(t, "valkey://"+source.Address, address, "--flush", "--once").succeeds("done: ")
}

package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/node"
)

// cuts is how often a test lets the power fail. By then it has seen each outcome that is possible.
const cuts = 50

var (
	oldBlock = strings.Repeat("o", blockSize)
	newBlock = strings.Repeat("n", blockSize)
)

// outcomes counts what was found after cuts.
type outcomes map[string]int

// expect fails the test if anything else than these outcomes was found, or one of them never.
func (o outcomes) expect(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if o[name] == 0 {
			t.Errorf("never %s in %v", name, o)
		}
	}
	if len(o) > len(names) {
		t.Errorf("%v, want only %v", o, names)
	}
}

// describe says which data a block has.
func describe(block string) string {
	if len(block) != blockSize {
		return fmt.Sprintf("%d bytes", len(block))
	}
	var sectors []string
	for at := 0; at < blockSize; at += sectorSize {
		sectors = append(sectors, block[at:at+sectorSize])
	}
	slices.Sort(sectors)
	switch kinds := slices.Compact(sectors); {
	case block == oldBlock:
		return "old"
	case block == newBlock:
		return "new"
	case len(kinds) == 2 && kinds[0] == newBlock[:sectorSize] && kinds[1] == oldBlock[:sectorSize]:
		return "torn"
	}
	return "damaged"
}

func TestBlocks(t *testing.T) {
	p := start(t)
	synced, found := outcomes{}, outcomes{}
	for range cuts {
		p.write("a", oldBlock+oldBlock)
		p.sync("a")
		p.sync(".")
		_, err := p.open("a", os.O_WRONLY).WriteAt([]byte(newBlock), blockSize)
		p.must(err)
		if p.read("a") != oldBlock+newBlock {
			t.Fatal("the write is not seen before the cut")
		}
		p.Do("cut")
		text := p.read("a")
		synced[describe(text[:blockSize])]++
		found[describe(text[blockSize:])]++
	}
	synced.expect(t, "old")
	found.expect(t, "old", "new", "torn")
	var writes, syncs, count, blocks, names int
	fmt.Sscanf(p.Do("stats"), " writes=%d syncs=%d cuts=%d lost-blocks=%d lost-names=%d",
		&writes, &syncs, &count, &blocks, &names)
	if count != cuts || blocks != found["old"]+found["torn"] || names != 0 {
		t.Errorf("%v, but%s", found, p.Do("stats"))
	}
}

func TestSizes(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(f *os.File) error
	}{
		{"grows", func(f *os.File) error { return f.Truncate(900) }},
		{"shrinks", func(f *os.File) error { return f.Truncate(100) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := start(t)
			found := outcomes{}
			for range cuts {
				p.write("a", oldBlock[:500])
				p.sync("a")
				p.sync(".")
				p.must(c.change(p.open("a", os.O_WRONLY)))
				p.Do("cut")
				text := p.read("a")
				switch len(text) {
				case 100, 500, 900:
					found[fmt.Sprint(len(text))]++
				default:
					found["between"]++
				}
				data := strings.TrimRight(text, "\x00")
				if data != oldBlock[:len(data)] || len(data) < 100 {
					t.Errorf("%d bytes: %q", len(text), text)
				}
			}
			found.expect(t, "500", map[string]string{"grows": "900", "shrinks": "100"}[c.name], "between")
		})
	}
}

// What is synced is never lost, however it is synced. A synced write leaves other blocks alone.
func TestSyncs(t *testing.T) {
	for _, c := range []struct {
		name  string
		flags int
		sync  func(fd int) error
	}{
		{"fsync", 0, unix.Fsync},
		{"fdatasync", 0, unix.Fdatasync},
		{"O_DSYNC", unix.O_DSYNC, nil},
		{"O_SYNC", unix.O_SYNC, nil},
		{"O_DIRECT and O_DSYNC", unix.O_DIRECT | unix.O_DSYNC, nil},
		{"O_DIRECT and fdatasync", unix.O_DIRECT, unix.Fdatasync},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := start(t)
			b := alignedBlock(t)
			found, other := outcomes{}, outcomes{}
			for range cuts {
				p.write("a", oldBlock+oldBlock)
				p.sync("a")
				p.sync(".")
				_, err := p.open("a", os.O_WRONLY).WriteAt([]byte(newBlock), blockSize)
				p.must(err)
				f := p.open("a", os.O_WRONLY|c.flags)
				_, err = f.WriteAt(b, 0)
				p.must(err)
				_, err = f.WriteAt(b, 2*blockSize) // the file grows
				p.must(err)
				if c.sync != nil {
					p.must(c.sync(int(f.Fd())))
				}
				p.Do("cut")
				text := p.read("a")
				found[describe(text[:blockSize])]++
				found[describe(text[2*blockSize:])]++
				other[describe(text[blockSize:2*blockSize])]++
			}
			found.expect(t, "new")
			if c.sync != nil {
				other.expect(t, "new")
			} else {
				other.expect(t, "old", "new", "torn")
			}
		})
	}
}

// alignedBlock returns newBlock in memory that O_DIRECT takes.
func alignedBlock(t *testing.T) []byte {
	b, err := unix.Mmap(-1, 0, blockSize, unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { unix.Munmap(b) })
	copy(b, newBlock)
	return b
}

func TestNames(t *testing.T) {
	p := start(t)
	found := outcomes{}
	state := func() string { return p.read("a") + " " + p.read("b") }
	for round := range 4 * cuts {
		os.Remove(p.path("a"))
		os.Remove(p.path("b"))
		p.write("a", "1")
		p.write("b", "2")
		p.sync("a")
		p.sync("b")
		p.sync(".")
		var change string
		switch round % 4 {
		case 0:
			change = "create"
			p.must(os.Remove(p.path("b")))
			p.sync(".")
			p.write("b", "3")
			p.sync("b") // does not sync the name
		case 1:
			change = "unlink"
			p.must(os.Remove(p.path("a")))
		case 2:
			change = "rename"
			p.must(os.Rename(p.path("a"), p.path("b")))
		case 3:
			change = "synced"
			p.must(os.Rename(p.path("a"), p.path("b")))
			p.write("a", "4")
			p.sync("a")
			p.sync(".")
		}
		p.Do("cut")
		found[change+": "+state()]++
	}
	found.expect(t, "create: 1 none", "create: 1 3", "unlink: 1 2", "unlink: none 2",
		"rename: 1 2", "rename: none 1", "synced: 4 1")
}

// A program that replaces a file has to sync the new one and the directory.
func TestMissingSync(t *testing.T) {
	for _, c := range []struct {
		name            string
		file, directory bool
		outcomes        []string
	}{
		{"all synced", true, true, []string{"new"}},
		{"no fsync of the file", false, true, []string{"new", "lost"}},
		{"no fsync of the directory", true, false, []string{"new", "old"}},
		{"no fsync", false, false, []string{"new", "old", "lost"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := start(t)
			found := outcomes{}
			for range cuts {
				p.write("a", "old")
				p.sync("a")
				p.sync(".")
				p.write("a.new", "new")
				if c.file {
					p.sync("a.new")
				}
				p.must(os.Rename(p.path("a.new"), p.path("a")))
				if c.directory {
					p.sync(".")
				}
				p.Do("cut")
				text := p.read("a")
				if text != "old" && text != "new" {
					text = "lost"
				}
				found[text]++
			}
			found.expect(t, c.outcomes...)
		})
	}
}

func TestSeed(t *testing.T) {
	history := func(seed string) (found string) {
		p := start(t, "--seed", seed)
		for range cuts {
			p.write("a", newBlock)
			p.Do("cut")
			found += p.read("a")
		}
		return found
	}
	if first := history("1"); first != history("1") || first == history("2") {
		t.Error("the seed does not decide what is lost")
	}
}

// No round that State has returned comes back after a power cut.
func TestReserveRounds(t *testing.T) {
	p := start(t)
	var last uint64
	for range cuts {
		state, err := node.OpenState(p.Dir, 1, 1, 1)
		p.must(err)
		if _, err := node.OpenState(p.Dir, 1, 1, 1); err == nil ||
			!strings.Contains(err.Error(), fmt.Sprintf("is run by pid %d already", os.Getpid())) {
			t.Fatalf("the lock: %v", err)
		}
		first, limit, err := state.ReserveRounds(0, 10)
		p.must(err)
		if first < last {
			t.Fatalf("round %d after a cut, though all below %d were returned", first, last)
		}
		last = limit
		p.Do("cut")
		state.Close()
	}
}

func TestHandlesFromBeforeACut(t *testing.T) {
	p := start(t)
	f := p.open("a", os.O_CREATE|os.O_RDWR)
	p.sync(".")
	d := p.open(".", os.O_RDONLY)
	p.Do("cut")
	b := make([]byte, 10)
	_, read := f.ReadAt(b, 0)
	_, write := f.Write(b)
	for name, err := range map[string]error{
		"read": read, "write": write, "truncate": f.Truncate(5), "fsync": f.Sync(),
		"fallocate": unix.Fallocate(int(f.Fd()), 0, 0, 5), "fsync of the directory": d.Sync(),
	} {
		if !errors.Is(err, unix.EIO) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if text := p.read("a"); text != "" {
		t.Errorf("they wrote %q", text)
	}
	p.write("a", "text")
	if text := p.read("a"); text != "text" {
		t.Errorf("a new handle reads %q", text)
	}
}

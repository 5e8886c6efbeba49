package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/tier"
)

const mb = 1_000_000

// Replicas have disks of the size that the runbook asks for. Those fill up for a while, and
// replicas miss so much that they need a snapshot. Afterwards each has all answered writes.
func TestLongDiskSpace(t *testing.T) {
	tier.Long(t)
	seed, states := drawSeed(), []int{50}
	p := plan{turns: 1, large: true}
	if atFullLength(t) {
		// Only a large state shows a wrong factor: the constant hides it in a small one.
		states, p.length = []int{100, 500}, *soakFor/8
	}
	for _, state := range states {
		t.Run(fmt.Sprint(state, "MB"), func(t *testing.T) {
			c := newSizedCluster(t, seed, state*mb)
			p.own = []fault{{"fill-all", c.fillAll, nil, 0}, {"absence", c.absence, nil, 0}}
			if atFullLength(t) {
				p.own = append(p.own, fault{"fill-one", c.fillOne, nil, 0},
					fault{"fill-nearly", c.fillNearly, nil, 0},
					fault{"fill-and-kill", c.fillAndKill, nil, 0})
			}
			c.run(p)
		})
	}
}

// runbookSize returns the size of a disk for a state, by "Disk space" in the runbook.
func runbookSize(t *testing.T, state int) int {
	page, err := os.ReadFile("../../docs/operations.md")
	must(t, err)
	_, section, _ := strings.Cut(strings.Join(strings.Fields(string(page)), " "), "## Disk space ")
	section, _, _ = strings.Cut(section, "## ")
	rule := regexp.MustCompile(`(\d+(?:\.\d+)?) times the size of its state, and (\d+) MB`)
	found := rule.FindStringSubmatch(section)
	if found == nil {
		t.Fatalf(`"Disk space" in operations.md does not match %q`, rule)
	}
	factor, _ := strconv.ParseFloat(found[1], 64)
	constant, _ := strconv.Atoi(found[2])
	return int(factor*float64(state)) + constant*mb
}

// sizedCluster is three replicas with a file system each.
type sizedCluster struct {
	*soak
	state int // bytes
}

func newSizedCluster(t *testing.T, seed uint64, state int) *sizedCluster {
	size := runbookSize(t, state)
	var machine unix.Sysinfo_t
	must(t, unix.Sysinfo(&machine))
	if need := 3 * (size + 3*state); uint64(machine.Totalram)*uint64(machine.Unit) < uint64(need) {
		t.Skipf("needs %d MB of memory", need/mb)
	}
	c := &sizedCluster{newSoak(t, seed, 3, ""), state}
	c.supervised = true
	for _, m := range c.voters {
		m.dir = filepath.Join(smallDisk(t, fmt.Sprint(size)), "state")
	}
	c.found(setup{})
	c.beginBulk(soakKeys)
	// Short commands make the part of the state that the clients leave alone.
	for i := range (state - (soakKeys+1)*bulkBytes) / mb {
		c.through(c.voters[0], "takes ballast", func(s *session) bool {
			_, err := s.do(fmt.Sprint("SETRANGE ballast", i, " ", mb-1000, " x"))
			return err == nil
		})
	}
	c.pour(c.voters[0], 70*mb+2*state, false) // the log reaches its usual size
	return c
}

// pour overwrites one key with so many bytes. If mayStop is set, a full disk ends that.
func (c *sizedCluster) pour(m *machine, bytes int, mayStop bool) {
	const burst = 32
	writes := strings.Repeat("\r\nSET poured "+bulkValue(1), burst)[2:]
	c.through(m, "takes writes", func(s *session) bool {
		for ; bytes > 0; bytes -= burst * bulkBytes {
			if _, err := s.do(writes); err != nil {
				return mayStop && strings.Contains(s.refusal, "free some space")
			}
		}
		return true
	})
}

// fill takes the free space of some disks under load, except for a part of a checkpoint or for
// nothing. It gives the space back after meanwhile.
func (c *sizedCluster) fill(machines []*machine, spared int, meanwhile func()) {
	c.heal()
	for _, m := range machines {
		c.await("no checkpoint is being written", func() error {
			return unless(m.sizeOf("*.new") == 0, "node %v writes one", m)
		})
	}
	other := func(m *machine) string { return filepath.Join(filepath.Dir(m.dir), "other") }
	for _, m := range machines {
		c.log.Printf("-- fill the disk of %v up to %d MB", m, spared/mb)
		c.takeSpace(m, other(m), int64(spared))
	}
	c.pour(c.oneOf(c.voters), 100*mb+2*c.state, true)
	c.sayUsage()
	meanwhile()
	for _, m := range machines {
		c.log.Print("-- free the disk of ", m)
		must(c.t, os.Remove(other(m)))
	}
	c.heal()
	c.pour(c.oneOf(c.voters), 50*mb, false) // more than the log's reserve
}

// takeSpace grows a new file until at most spared bytes of a machine's disk are free. It takes
// small steps, since the replica takes space too, and a failed fallocate gives back all it took.
func (c *sizedCluster) takeSpace(m *machine, path string, spared int64) {
	const maxStep = 1 << 20
	file, err := os.Create(path)
	must(c.t, err)
	defer file.Close()
	fd := int(file.Fd())
	var size int64
	c.await("the disk is filled", func() error {
		for {
			step := min(c.free(m)-spared, maxStep)
			if step <= 0 {
				return nil
			}
			err := eintr.Retry(func() error { return unix.Fallocate(fd, 0, size, step) })
			if err != nil {
				return err
			}
			size += step
		}
	})
}

func (c *sizedCluster) free(m *machine) int64 {
	free, err := sys.FreeBytes(m.dir)
	must(c.t, err)
	return free
}

func (c *sizedCluster) sayUsage() {
	for _, m := range c.voters {
		c.say("node %v: checkpoint %d MB, segments %d MB, free %d MB", m,
			m.sizeOf("*.checkpoint")/mb, m.sizeOf(segments)/mb, c.free(m)/mb)
	}
}

func (c *sizedCluster) fillAll(*soak) { c.fill(c.voters, 0, func() {}) }

// fillNearly leaves space that the log could take, and that a checkpoint needs.
func (c *sizedCluster) fillNearly(*soak) { c.fill(c.voters, c.state*9/10, func() {}) }

func (c *sizedCluster) fillOne(*soak) {
	c.fill([]*machine{c.victim(c.voters)}, c.rand.IntN(2)*c.rand.IntN(c.state), func() {})
}

// fillAndKill restarts all replicas on their full disks.
func (c *sizedCluster) fillAndKill(*soak) {
	c.fill(c.voters, c.rand.IntN(2)*c.rand.IntN(c.state), func() {
		c.killAll()
		time.Sleep(absence)
	})
}

// absence stops a replica until the others' logs have outgrown a snapshot.
func (c *sizedCluster) absence(*soak) {
	c.heal()
	m := c.victim(c.voters)
	c.kill(m)
	c.pour(c.oneOf(without(c.voters, m)), c.state*3/2, false)
	before := c.snapshots
	c.heal()
	c.say("node %v has installed %d snapshots", m, c.snapshots-before)
}

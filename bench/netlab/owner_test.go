//go:build system || long

package netlab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// TestMain also is the process that owns a lab and is killed: the tests start their own binary
// again.
func TestMain(m *testing.M) {
	if name := os.Getenv("NETLAB_TEST_OWNER"); name != "" {
		ownAndWait(name)
	}
	os.Exit(m.Run())
}

// ownAndWait builds a lab, starts a program in it, prints its PID, and waits for ever: it never
// takes the lab down.
func ownAndWait(name string) {
	lab, err := Up(context.Background(), Spec{Name: name, Hosts: hostsNamed("a", "b", "c")})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	p, err := lab.Start("a", sleeper())
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println("up", p.PID)
	select {}
}

// otherOwner starts a process that owns a lab and returns it with the PID of the program that runs
// in the lab.
func otherOwner(t *testing.T, lab string) (owner *systemtest.Process, child int) {
	t.Helper()
	owner = systemtest.Start(t, systemtest.Self("NETLAB_TEST_OWNER="+lab))
	t.Cleanup(func() {
		owner.Kill()
		if err := Down(lab); err != nil && !errors.Is(err, ErrNotFound) {
			t.Errorf("down: %v", err)
		}
		if left := leftovers(t, lab); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
	})
	line, _ := owner.Line()
	if _, err := fmt.Sscanf(line, "up %d", &child); err != nil {
		t.Fatalf("owner said %q: %v", line, err)
	}
	return owner, child
}

func TestKilledOwner(t *testing.T) {
	Need(t)
	name := nameFor(t)
	owner, child := otherOwner(t, name)
	running := identify(child)
	if !running.alive() {
		t.Fatal("the program does not run")
	}
	if _, err := Up(within(t), Spec{Name: name, Hosts: hostsNamed("a", "b")}); !errors.Is(err,
		ErrRunning) {
		t.Errorf("while its owner lives: %v", err)
	}
	owner.Kill()
	stalltest.Await(t, "its program died with it", func() bool { return !running.alive() })
	if phase := phaseOf(t, name); phase != PhaseStale {
		t.Errorf("phase %q, want stale", phase)
	}
	if _, err := Open(name); err == nil {
		t.Error("a stale lab was opened")
	}
	// cleans the old one, whose host c is nowhere in the new spec
	up(t, Spec{Name: name, Hosts: hostsNamed("a", "b")})
	if _, err := os.Stat(namespacePath(namespaceOf(name, "c"))); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a namespace of the old lab: %v", err)
	}
}

func TestDownOfKilledOwner(t *testing.T) {
	Need(t)
	name := nameFor(t)
	owner, _ := otherOwner(t, name)
	owner.Kill()
	if err := Down(name); err != nil {
		t.Fatal(err)
	}
	if left := leftovers(t, name); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if err := Down(name); !errors.Is(err, ErrNotFound) {
		t.Errorf("second down: %v", err)
	}
}

func TestDownOfLivingOwner(t *testing.T) {
	Need(t)
	name := nameFor(t)
	owner, child := otherOwner(t, name)
	running := identify(child)
	if err := Down(name); err != nil {
		t.Fatal(err)
	}
	_ = owner.Wait()
	stalltest.Await(t, "its program died with it", func() bool { return !running.alive() })
	if left := leftovers(t, name); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func phaseOf(t *testing.T, name string) string {
	t.Helper()
	labs, err := List()
	if err != nil {
		t.Fatal(err)
	}
	for _, lab := range labs {
		if lab.Name == name {
			return lab.Phase
		}
	}
	return ""
}

// A process that reuses a PID from the state file is left alone.
func TestRecycledNumberIsNotKilled(t *testing.T) {
	Need(t)
	name := nameFor(t)
	owner, _ := otherOwner(t, name)
	owner.Kill()
	id := identify(systemtest.Start(t, sleeper()).Cmd.Process.Pid)
	err := update(name, func(s *state) error {
		older := identity{PID: id.PID, Start: id.Start - 1}
		s.Owner, s.Server = older, older
		s.Processes = []recorded{{identity: older, Host: "a", Command: "sleep"}}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := Down(name); err != nil {
		t.Fatal(err)
	}
	if !id.alive() {
		t.Error("it was killed")
	}
}

func TestDamagedStateIsNamed(t *testing.T) {
	Need(t)
	name := nameFor(t)
	damage := func() error { return os.WriteFile(statePath(name), []byte("{"), 0o644) }
	if err := locked(damage); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = removeFile(statePath(name)) }()
	for what, call := range map[string]func() error{
		"up": func() error {
			_, err := Up(within(t), Spec{Name: name, Hosts: hostsNamed("a", "b")})
			return err
		},
		"down": func() error { return Down(name) },
		"list": func() error { _, err := List(); return err },
	} {
		var syntax *json.SyntaxError
		if err := call(); !errors.As(err, &syntax) ||
			!strings.Contains(err.Error(), statePath(name)) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

package eventloop

import "testing"

// A loop without connections polls only after a wakeup. An event left in the epoll set would keep
// it from ever sleeping.
func TestLeavesNoRing(t *testing.T) {
	l, err := Open()
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for name, answer := range map[string]func(){"in a cycle": func() { l.Cycle(0) },
		"after the look": l.register} {
		l.wake()
		answer()
		if l.woken.Load() || len(readyEvents(l.epollFD, l.events[:])) > 0 {
			t.Errorf("a ring %s stays", name)
		}
	}
}

// The quorum may be lost after Close. By then the eventfd's number may belong to another file.
func TestRingAfterClose(t *testing.T) {
	l, err := Open()
	other, otherErr := Open()
	if err != nil || otherErr != nil {
		t.Fatal(err, otherErr)
	}
	defer other.Close()
	l.Close()
	l.wakeFD = other.wakeFD
	l.wake()
	if len(readyEvents(other.epollFD, other.events[:])) > 0 {
		t.Error("it writes to a descriptor that it has closed")
	}
}

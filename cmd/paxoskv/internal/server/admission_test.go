package server

import (
	"context"
	"testing"
	"time"
)

func newAdmission(capacity int64) *admission {
	return &admission{capacity: func() int64 { return capacity }}
}

// has asks for bytes without waiting, and reports whether the claim has them.
func (a *admission) has(c *claim, bytes int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ask(c, bytes)
}

func TestAdmissionIsInOrder(t *testing.T) {
	a := newAdmission(10)
	var first, second, third, fourth claim
	if !a.has(&first, 6) || !a.has(&second, 6) || a.has(&third, 9) || a.has(&fourth, 1) {
		t.Fatalf("the claims hold %d of 10", a.held)
	}
	if a.has(&second, 7) || !a.has(&first, 50) {
		t.Error("the oldest claim, and only that, may grow beyond the capacity")
	}
	a.release(&first)
	if second.bytes != 7 || third.bytes != 9 || fourth.bytes != 0 || !a.isFull.Load() {
		t.Errorf("the claims have %d, %d and %d", second.bytes, third.bytes, fourth.bytes)
	}
	for _, c := range []*claim{&fourth, &second, &third, &third} {
		a.release(c)
	}
	if a.held != 0 || len(a.claims) != 0 || a.isFull.Load() {
		t.Errorf("%d claims hold %d", len(a.claims), a.held)
	}
}

func TestShortClaimsPassLongOnes(t *testing.T) {
	a := newAdmission(1600)
	a.has(new(claim), 2000)
	passed := 0
	for a.has(new(claim), 100) {
		passed++
	}
	if passed != 4 || a.has(new(claim), 101) {
		t.Errorf("%d short claims have passed, and all hold %d", passed, a.held)
	}
}

func TestNobodyWaitsForASlowClient(t *testing.T) {
	for received, lapses := range map[int64]bool{0: true, 1000: true, minProgress: false} {
		a, now := newAdmission(10), time.Now()
		var sender, waiter claim
		a.has(&sender, 10)
		a.has(&waiter, 10)
		sender.isReading.Store(true)
		for range 3 {
			now = now.Add(sweepInterval)
			sender.received.Add(received)
			a.sweep(now)
		}
		if (waiter.bytes > 0) != lapses || !a.has(&sender, 20) {
			t.Errorf("behind %d bytes an interval the waiter has %d", received, waiter.bytes)
		}
	}
}

func TestEvictionEndsTheWait(t *testing.T) {
	a, evicted := newAdmission(1), make(chan struct{})
	close(evicted)
	a.has(new(claim), 1)
	if a.take(context.Background(), &claim{stop: evicted}, 1) {
		t.Error("the claim was granted")
	}
}

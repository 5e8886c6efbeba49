package quirk

import "testing"

// Each shortage ends with the number of queues that it advises.
func TestShortages(t *testing.T) {
	for _, c := range []struct {
		driver              string
		native              bool
		used, queue         int
		generic, onlyCopies bool
	}{
		{"idpf", true, 16, 0, true, true},
		{"idpf", true, 15, 0, false, false},
		{"idpf", true, 15, 1, false, true},
		{"idpf", true, 8, 7, false, false},
		{"ice", true, 16, 15, false, false},
		{"gve", true, 9, 0, true, false},
		{"ena", false, 9, 0, true, false},
		{"ena", true, 16, 0, false, false},
	} {
		using := func(n int) Queues { return Queues{Used: n, All: 16, UsedTx: n, AllTx: 16} }
		native := using(c.used).ForNativeXDP(c.driver, c.native)
		zeroCopy := using(c.used).ForZeroCopy(c.driver, c.queue)
		if (native != nil) != c.generic || (zeroCopy != nil) != c.onlyCopies {
			t.Errorf("%+v: %+v, %+v", c, native, zeroCopy)
		}
		for _, short := range []*Shortage{native, zeroCopy} {
			if short == nil {
				continue
			}
			after := using(short.Queues)
			if after.ForNativeXDP(c.driver, c.native) != nil ||
				after.ForZeroCopy(c.driver, short.Queues-1) != nil {
				t.Errorf("%+v: %d queues do not help", c, short.Queues)
			}
		}
	}
	if short := (Queues{}).ForZeroCopy("idpf", 3); short != nil {
		t.Errorf("unknown queues: %+v", short)
	}
}

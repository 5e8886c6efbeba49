//go:build system || long

package admin

import (
	"testing"

	"wirepaxos/paxos/control"
)

func TestUnfinishedScrubFails(t *testing.T) {
	for _, d := range []control.DiskStatus{{Scrubbing: true}, {DamagesFound: 1}} {
		if diskError([]control.DiskStatus{d}) == nil {
			t.Errorf("%+v is no failure", d)
		}
	}
}

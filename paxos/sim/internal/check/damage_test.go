package check

import (
	"hash/crc32"
	"testing"
)

// An unreadable block at the end of a log may be the only sign of a lost vote. Damage that
// overwrites it is outside the promise, even if the block became unreadable in an earlier round.
func TestHarmToAnUnreadableEnd(t *testing.T) {
	logWith := func(end string) (*Holdings, map[string][]byte) {
		b := make([]byte, 2*logBlock) // an empty group commit of version 2, and the block behind it
		copy(b, "WPLG")
		le.PutUint32(b[100:], 2)
		le.PutUint32(b[8:], crc32.Checksum(b[logHeader:logBlock], castagnoli))
		le.PutUint32(b[4:], crc32.Update(le.Uint32(b), castagnoli, b[8:logHeader]))
		copy(b[logBlock:], end)
		files := map[string][]byte{"n1.log-0": b}
		return ReadHoldings(files), files
	}
	for _, c := range []struct {
		before, after string
		want          Harm
	}{
		{"", "", VotesKept},
		{"", Unreadable, VotesUnsure},
		{Unreadable, Unreadable, VotesUnsure},
		{Unreadable, "", Unseen},
	} {
		before, _ := logWith(c.before)
		if got := before.HarmTo(logWith(c.after)); got != c.want {
			t.Errorf("from %q to %q: harm %d, want %d", c.before, c.after, got, c.want)
		}
	}
}

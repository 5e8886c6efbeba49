//go:build linux

package netdev

import (
	"errors"
	"maps"
	"regexp"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/netlist"
)

// CounterKind says what a counter of a NIC counts.
type CounterKind int

// The kinds of counters.
const (
	CountsOther  CounterKind = iota // traffic, or anything else that is no fault
	CountsLoss                      // packets that were dropped, missed or damaged
	CountsPauses                    // pause frames, sent or received
)

// Each driver names its counters itself, so their words decide. A name's other characters have
// become single blanks.
var (
	notLetters = regexp.MustCompile(`[^a-z]+`)
	pauseWords = regexp.MustCompile(`\b(pause|xoff|xon|flow control)\b`)
	lossWords  = regexp.MustCompile(`\b(drop(s|ped)?|discard(s|ed)?|miss(ed)?|err(s|ors?)?|` +
		`fail(s|ed|ures?)?|over(run|flow)s?|no (buffers?|dma|desc)|out of buffer|oob|` +
		`(ring|buff?|buffer) full|allowance exceeded)\b`)
	// These rise on a sound link: lookups that miss a table or a cache, bits that forward error
	// correction has repaired, and times.
	harmlessWords = regexp.MustCompile(`\b(fdir|cache|recycle|lane|duration|transition)\b`)
)

// KindOfCounter classifies a counter of `ethtool -S` or of ReadFaults by its name.
func KindOfCounter(name string) CounterKind {
	words := notLetters.ReplaceAllString(strings.ToLower(name), " ")
	switch {
	case harmlessWords.MatchString(words):
		return CountsOther
	case pauseWords.MatchString(words):
		return CountsPauses
	case lossWords.MatchString(words):
		return CountsLoss
	}
	return CountsOther
}

// ReadFaults returns an interface's counters of losses and of pause frames that are not zero. Those
// of the driver have the names of `ethtool -S`. The names of the kernel's begin with "link." for
// `ip -s -s link`, and with "qdisc." for `tc -s qdisc`. One lost packet may count in several.
//
// It may block for milliseconds, while the driver asks its firmware.
func ReadFaults(name string) (map[string]uint64, error) {
	all, err := ethtool.Stats(name) // first, since some drivers update the kernel's in this call
	if errors.Is(err, unix.EOPNOTSUPP) {
		all, err = map[string]uint64{}, nil
	}
	if err != nil {
		return nil, err
	}
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, err
	}
	if s := link.Attrs().Statistics; s != nil {
		all["link.rx_dropped"] = s.RxDropped
		all["link.rx_missed_errors"] = s.RxMissedErrors
		all["link.rx_fifo_errors"] = s.RxFifoErrors
		all["link.rx_errors"] = s.RxErrors
		all["link.tx_dropped"] = s.TxDropped
		all["link.tx_errors"] = s.TxErrors
	}
	all["qdisc.dropped"], err = qdiscDrops(link)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(all, func(counter string, n uint64) bool {
		return n == 0 || KindOfCounter(counter) == CountsOther
	})
	return all, nil
}

// qdiscDrops returns the drops of the root qdisc, which include those of its children.
func qdiscDrops(link netlink.Link) (uint64, error) {
	qdiscs, err := netlist.Qdiscs(link)
	for _, q := range qdiscs {
		a := q.Attrs()
		if a.Parent == netlink.HANDLE_ROOT && a.Statistics != nil && a.Statistics.Queue != nil {
			return uint64(a.Statistics.Queue.Drops), err
		}
	}
	return 0, err
}

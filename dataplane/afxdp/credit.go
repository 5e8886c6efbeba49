package afxdp

import (
	"fmt"
	"sync/atomic"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"
)

// A process that stops reading must not harm its host. Zero-copy mode has two dangers:
//
//   - Our cells are the queue's only buffers, also for ARP and SSH. They must not all gather in the
//     RX ring.
//   - The RX ring must not run full. xsk_rcv_zc (net/xdp/xsk.c) then frees the buffer, and mlx5
//     frees it again. ixgbe_clean_rx_irq_zc stops at that packet.
//
// So the RX ring is as large as the fill ring, and credit-based flow control limits its backlog.
// The XDP program counts the cells that it spends, and drops our packets at a ceiling. The loop
// computes each ceiling afresh from that count and the ring's indices. So no error lasts, whether
// from a redirect that failed or from an earlier process. The backlog can exceed its limit by one
// NAPI poll, whose packets are counted before they appear in the ring.

// The counters follow the keys in mapQueues. Each queue has two entries of two words, a cache line
// apart.
const (
	entrySize     = 8
	creditEntries = 16 // for each queue

	spentEntry, spentAt, bufferAt      = 7, 0, 4 // bufferAt: the bytes that one cell receives
	ceilingEntry, ceilingAt, droppedAt = 15, 0, 4

	// keyHasCredit marks each queue's key. The program of release 0.10.0 limits only such queues.
	keyHasCredit = 1 << 63
)

// spendCredit ends the program for a packet that has a socket: it redirects or drops it. R6 is the
// context. The map has the keys of so many queues.
func spendCredit(fd, queues int, fragments bool) asm.Instructions {
	entry := func(to asm.Register, index int) asm.Instructions {
		return append(append(asm.Instructions{
			asm.LoadMem(asm.R1, asm.RFP, stackQueue, asm.Word),
			asm.Mul.Imm(asm.R1, creditEntries),
			asm.Add.Imm(asm.R1, int32(queues+index)),
			asm.StoreMem(asm.RFP, stackIndex, asm.R1, asm.Word),
		}, lookup(fd, stackIndex)...), asm.JEq.Imm(asm.R0, 0, "drop"), asm.Mov.Reg(to, asm.R0))
	}
	ins := entry(asm.R8, spentEntry)
	ins = append(ins, entry(asm.R9, ceilingEntry)...)
	ins = append(ins,
		asm.Mov.Imm(asm.R0, 1),
		asm.LoadMem(asm.R1, asm.R9, ceilingAt, asm.Word),
		asm.LoadMem(asm.R2, asm.R8, spentAt, asm.Word),
		asm.Sub.Reg32(asm.R1, asm.R2),
		asm.JSLE.Imm32(asm.R1, 0, "exhausted"),
	)
	if fragments {
		ins = append(ins,
			asm.Mov.Reg(asm.R1, asm.R6),
			asm.FnXdpGetBuffLen.Call(),
			asm.LoadMem(asm.R1, asm.R8, bufferAt, asm.Word),
			asm.Sub.Imm32(asm.R0, 1),
			asm.Div.Reg32(asm.R0, asm.R1),
			asm.Add.Imm32(asm.R0, 1),
		)
	}
	// In generic mode several CPUs may run the program for one queue.
	return append(ins,
		asm.AddAtomic.Mem(asm.R8, asm.R0, asm.Word, spentAt),
		asm.Mov.Imm(asm.R0, xdpRedirect),
		asm.Return(),
		asm.AddAtomic.Mem(asm.R9, asm.R0, asm.Word, droppedAt).WithSymbol("exhausted"),
		asm.Mov.Imm(asm.R0, xdpDrop).WithSymbol("drop"),
		asm.Return(),
	)
}

// credit is the loop's view of its queue's counters, which all wrap around. It is zero while the
// interface is gone.
type credit struct {
	spent, ceiling, dropped *atomic.Uint32
	counted                 uint32 // value of dropped that the port's counters include
}

// creditOf maps the counters of a queue whose cells receive so many bytes each. They are valid
// until closeDescriptors.
func (s *steering) creditOf(queue, bufferBytes int) (c credit, err error) {
	if s.entries == nil {
		s.entries, err = unix.Mmap(s.queues.FD(), 0, int(s.queues.MaxEntries())*entrySize,
			unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err != nil {
			return credit{}, fmt.Errorf("map the queues' counters: %w", err)
		}
	}
	first := int(s.sockets.MaxEntries()) + queue*creditEntries
	word := func(entry, at int) *atomic.Uint32 {
		return wordAt(s.entries, (first+entry)*entrySize+at)
	}
	word(spentEntry, bufferAt).Store(uint32(bufferBytes))
	c = credit{spent: word(spentEntry, spentAt), ceiling: word(ceilingEntry, ceilingAt),
		dropped: word(ceilingEntry, droppedAt)}
	c.counted = c.dropped.Load()
	return c, nil
}

// ranOut reports whether the program has dropped a packet since the last grant. An idle loop polls
// this instead of spent, whose cache line the program needs for every packet.
func (c *credit) ranOut() bool { return c.dropped != nil && c.dropped.Load() != c.counted }

// grantCredit lets the program fill the RX ring up to maxBacklog, and counts its drops.
func (p *Port) grantCredit() {
	c := &p.credit
	if c.spent == nil {
		return
	}
	drops := c.dropped.Load() - c.counted
	c.counted += drops
	p.countDrops(uint64(drops))
	spent := c.spent.Load() // first, so that a pause between the two loads grants too little
	backlog := p.rx.producer.Load() - p.rx.next
	slack := min(refillBurst, p.maxBacklog/2) // RxBurst takes so many before the next grant
	c.ceiling.Store(spent + uint32(p.maxBacklog+slack) - backlog)
}

// rxBufferBytes returns how many bytes of a packet one cell receives at least. If a cell takes
// more, the program only spends its credit early. step is netdev.Sysfs.RxStep.
func rxBufferBytes(c *Config, zeroCopy bool, step int) int {
	bytes := c.CellSize - rxHeadroom
	if !zeroCopy {
		return bytes
	}
	if c.long {
		// Newer kernels keep space for struct skb_shared_info, and round down
		// (xsk_pool_get_rx_frame_size in include/net/xdp_sock_drv.h).
		const sharedInfo, alignment = 320, 128
		bytes = (bytes - sharedInfo) / alignment * alignment
	}
	return bytes - bytes%max(step, 1)
}

// startCredit grants the first credit. It refuses a program that takes none, which may still be
// pinned from release 0.5.0.
func (p *Port) startCredit(n *nic, c *Config) *Error {
	if p.steering.queues.Flags()&unix.BPF_F_MMAPABLE == 0 {
		return fault(ErrForeign, nil, "it is of wirepaxos 0.5.0 or earlier: end all roles on %s, "+
			"run `wirepaxos nic detach %[1]s`, and repeat any `wirepaxos nic attach`", n.name)
	}
	p.maxBacklog = min(c.RxRing, c.FillRing/2, c.Cells/4)
	var err error
	p.credit, err = p.steering.creditOf(c.Queue, rxBufferBytes(c, p.zeroCopy, n.rxStep))
	if err != nil {
		return fault(ErrProgram, err, "")
	}
	p.grantCredit()
	return nil
}

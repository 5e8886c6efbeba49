package mem

import (
	"encoding/binary"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// peerDir is an environment variable that makes this binary the peer of TestKilledProcess.
const peerDir = "MEM_TEST_PEER_DIR"

func TestMain(m *testing.M) {
	if dir := os.Getenv(peerDir); dir != "" {
		if err := peerProcess(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// peerProcess is side B. It prints "met" when the first frame has come, and runs until it is
// killed, for a minute at most.
func peerProcess(dir string) error {
	p, err := OpenShared(Config{Dir: dir, Side: B, Frames: 64, MTU: 256})
	if err != nil {
		return err
	}
	var t traffic
	for begin, met := time.Now(), false; time.Since(begin) < time.Minute; {
		if err := t.cycle(p); err != nil {
			return err
		}
		if !met && t.received > 0 {
			met = true
			fmt.Println("met")
		}
	}
	return nil
}

// traffic sends as much as it can, checks every frame that comes, and holds the last 20.
type traffic struct {
	inOrder        bool // no frame may be missing
	received, sent uint64
	held           []dataplane.Frame
	copies         [][]byte
}

func (t *traffic) cycle(p *Port) error {
	var frames [8]dataplane.Frame
	n := p.Alloc(frames[:])
	for i := range frames[:n] {
		t.sent++
		data := frames[i].Data[:8+t.sent*13%240]
		for at := range data {
			data[at] = byte(t.sent * 31)
		}
		binary.LittleEndian.PutUint32(data, uint32(t.sent))
		binary.LittleEndian.PutUint32(data[4:], uint32(len(data)))
		frames[i].Peer, frames[i].Data = 0, data
	}
	p.Free(frames[p.TxBurst(frames[:n]):n])
	p.Flush()
	n = p.RxBurst(frames[:])
	for _, f := range frames[:n] {
		if err := t.check(f.Data); err != nil {
			return err
		}
		t.received++
		t.held = append(t.held, f)
		t.copies = append(t.copies, append([]byte(nil), f.Data...))
	}
	for len(t.held) > 20 {
		if string(t.held[0].Data) != string(t.copies[0]) {
			return fmt.Errorf("%v: a held frame changed", p.side)
		}
		p.Free(t.held[:1])
		t.held, t.copies = t.held[1:], t.copies[1:]
	}
	if p.counters.RxMalformed != 0 {
		return fmt.Errorf("%v: %d entries were corrupt", p.side, p.counters.RxMalformed)
	}
	return nil
}

func (t *traffic) check(data []byte) error {
	seq := binary.LittleEndian.Uint32(data)
	if t.inOrder && uint64(seq) != t.received+1 {
		return fmt.Errorf("frame %d arrived instead of %d", seq, t.received+1)
	}
	if n := binary.LittleEndian.Uint32(data[4:]); int(n) != len(data) {
		return fmt.Errorf("frame %d of %d bytes says %d", seq, len(data), n)
	}
	for _, b := range data[8:] {
		if b != byte(seq*31) {
			return fmt.Errorf("frame %d of %d bytes is torn", seq, len(data))
		}
	}
	return nil
}

// Side B is another process, which is killed amid its traffic and started again; sometimes A
// restarts too. No frame is ever torn, no cell is lost, and each new incarnation is heard.
func TestKilledProcess(t *testing.T) {
	tier.System(t)
	c := Config{Dir: t.TempDir(), Side: A, Frames: 64, MTU: 256}
	a := mustShared(t, c)
	var own traffic
	for round := range 12 {
		peer := systemtest.Start(t, systemtest.Self(peerDir+"="+c.Dir))
		heard, from, hears := false, own.received, false
		for begin := time.Now(); !heard || !hears || own.received < from+2000; {
			if peer.Ended() {
				t.Fatal("the peer gave up")
			}
			heard = peer.Stdout.String() != ""
			hears = own.received > from
			if err := own.cycle(a); err != nil {
				t.Fatal(err)
			}
			if time.Since(begin) > 5*time.Minute {
				t.Fatalf("round %d: heard %v, %d frames came", round, heard, own.received-from)
			}
		}
		peer.Signal(syscall.SIGKILL)
		if round%2 == 0 { // go on while it dies
			for range 2000 {
				if err := own.cycle(a); err != nil {
					t.Fatal(err)
				}
			}
		}
		peer.Wait()
		if round%3 == 2 {
			kill(a)
			a = mustShared(t, c)
			own.held, own.copies = nil, nil
		}
	}
}

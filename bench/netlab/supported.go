package netlab

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/internal/sys"
)

// Supported builds a small lab in a namespace of its own, to find out whether that works here. The
// error is one short line; Details has the rest.
func Supported() error {
	if err := privileged(); err != nil {
		return err
	}
	return probe()
}

// refusal is an error with a short text and a long reason.
type refusal struct {
	answer string
	reason error
}

func (r *refusal) Error() string { return r.answer }
func (r *refusal) Unwrap() error { return r.reason }

// Details returns the reason for an error of Supported, in several lines, with the log of the
// kernel's verifier if there is one.
func Details(err error) string {
	var r *refusal
	if !errors.As(err, &r) {
		return err.Error()
	}
	text := fmt.Sprintf("%v: %v", r, r.reason)
	var log *ebpf.VerifierError
	if errors.As(err, &log) {
		text += fmt.Sprintf("\n%+v", log)
	}
	return text
}

// tester is a testing.TB, or a fake of it.
type tester interface {
	Skipf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Need skips a test if AF_XDP cannot run here. If it can and a lab cannot be built, the test fails:
// a skip would hide a broken lab. The labs that the test binary and its children build afterwards
// are removed when it ends, even by SIGKILL.
func Need(t tester) {
	need(t, Supported())
	if _, err := startReaper(); err != nil {
		t.Fatalf("start the process that removes the labs of an interrupted test: %v", err)
	}
}

func need(t tester, lab error) {
	if lab == nil {
		return
	}
	if err := trySocket(); err != nil {
		t.Skipf("needs root and AF_XDP on veth: %v", err)
		return
	}
	t.Fatalf("AF_XDP works here, but no lab can be built: %s", Details(lab))
}

// trySocket opens an AF_XDP socket on a veth pair of its own.
func trySocket() error {
	return onNewNamespace(func() error {
		pair := veth{near: endName(0), far: endName(1), mtu: DefaultMTU, queues: 1}
		if err := errors.Join(pair.add(), setUp(endName(0)), setUp(endName(1))); err != nil {
			return err
		}
		port, err := afxdp.Open(afxdp.Config{Interface: endName(0)})
		if err != nil {
			return err
		}
		return errors.Join(port.Close(), removeLink(endName(0)))
	})
}

// privileged checks the capabilities of this thread.
func privileged() error {
	for _, need := range []struct {
		bit  int
		name string
	}{{unix.CAP_NET_ADMIN, "CAP_NET_ADMIN"}, {unix.CAP_SYS_ADMIN, "CAP_SYS_ADMIN"},
		{unix.CAP_NET_RAW, "CAP_NET_RAW"}} {
		if sys.Capable(need.bit) {
			continue
		}
		if os.Geteuid() == 0 {
			return fmt.Errorf("a lab needs %s: start this container with --cap-add %s", need.name,
				strings.TrimPrefix(need.name, "CAP_"))
		}
		return fmt.Errorf("a lab needs %s: run as root", need.name)
	}
	return nil
}

// probe builds a switch for two hosts in a namespace without a name, which ends with the call.
func probe() error {
	spec := &Spec{Name: "probe", Hosts: []HostSpec{{Name: "a", Queues: 1}, {Name: "b", Queues: 1}},
		MTU: DefaultMTU}
	hosts := spec.hosts()
	if err := prepareNamespaceDir(); err != nil {
		return &refusal{"a lab needs named network namespaces, which cannot be made here", err}
	}
	return onNewNamespace(func() error {
		for slot := range hosts {
			pair := veth{near: endName(slot), far: fmt.Sprintf("p%d", slot),
				mtu: spec.MTU, queues: 1}
			if err := pair.add(); err != nil {
				return &refusal{"a lab needs veth pairs: try `modprobe veth`", err}
			}
		}
		t, err := buildSwitch(spec, hosts)
		if err != nil {
			return &refusal{"this kernel refuses the lab's switch: " +
				cmp.Or(sys.RaiseBPFLimit(), "it needs Linux 5.10 with XDP and cls_bpf"), err}
		}
		t.close()
		for slot := range hosts {
			if err := removeLink(endName(slot)); err != nil {
				return err
			}
		}
		return nil
	})
}

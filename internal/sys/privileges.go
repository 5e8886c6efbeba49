package sys

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Capable reports whether the calling thread has a capability, such as unix.CAP_BPF.
func Capable(bit int) bool {
	var data [2]unix.CapUserData // version 3 has two words of 32 bits
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	return unix.Capget(&header, &data[0]) == nil && data[bit/32].Effective&(1<<(bit%32)) != 0
}

// RaiseBPFLimit makes space for BPF maps and programs. Before Linux 5.11 they count against
// RLIMIT_MEMLOCK, even with CAP_IPC_LOCK, so it raises that limit as far as it may. If a limit
// remains and would explain an EPERM of bpf(2), advice says how to lift it.
//
// Package rlimit of cilium/ebpf would do, but it probes the kernel at the start of every program
// that imports it.
func RaiseBPFLimit() (advice string) {
	if !OlderThan(KernelRelease(), "5.11") || !mayUseBPF() {
		return ""
	}
	limit := unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}
	if unix.Setrlimit(unix.RLIMIT_MEMLOCK, &limit) == nil {
		return ""
	}
	_ = unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit) // neither call can fail
	limit.Cur = limit.Max
	_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &limit)
	return fmt.Sprintf("before Linux 5.11 BPF maps count as locked memory, and the limit is %d "+
		"KiB: run `ulimit -l unlimited` first, or grant CAP_SYS_RESOURCE", limit.Max>>10)
}

// PinsAdvice returns what this process lacks to open pinned BPF objects on this kernel, or "".
func PinsAdvice() string {
	// The request names no pin. A kernel that lets this process open pins finds that fault in it.
	_, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_OBJ_GET, 0, 0)
	if errno != unix.EPERM || mayUseBPF() {
		return ""
	}
	disabled, _ := os.ReadFile("/proc/sys/kernel/unprivileged_bpf_disabled")
	if bytes.HasPrefix(disabled, []byte("0")) {
		return ""
	}
	return "; that user also needs CAP_BPF here, as on kernels before Linux 5.19 with " +
		"kernel.unprivileged_bpf_disabled"
}

func mayUseBPF() bool { return Capable(unix.CAP_BPF) || Capable(unix.CAP_SYS_ADMIN) }

//go:build !linux

package linuxonly

const _ int = "wirepaxos is Linux only: build it in a Linux VM, or with GOOS=linux"

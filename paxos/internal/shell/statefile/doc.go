// Package statefile reads and durably replaces the files of a state directory, on the host's disk
// or a simulated one. Package statedir gives them their meaning. The file of an identity is here,
// since package cluster writes it too.
package statefile

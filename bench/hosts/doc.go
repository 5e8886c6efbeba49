// Package hosts serves only "wirepaxos bench hosts": it measures a cluster on machines that it
// reaches by ssh, and leaves nothing on them.
//
// The life of a measurement:
//
//  1. Run opens one ssh connection to each host (ssh.go). A shell script there copies this program
//     into a private directory, and starts it as root. That process is the agent (agent.go).
//  2. Each agent inspects its machine, and changes nothing (inspect.go). Run reports the faults of
//     all hosts together. The agents then exchange packets (probe.go), and Run chooses the link
//     and the set-ups by what arrives (reach.go). It picks the cores and says what it will change.
//  3. The agents tune their NICs (tuning.go), and report what may still cost speed (findings.go).
//  4. For each round and set-up, Run plans a cluster with package rig (layout.go, setups.go). Each
//     agent runs one process as a child. The client sweeps, or runs an open loop while the leader
//     is killed (failover.go). The agents return its result and their logs (record.go).
//  5. Run closes the connections. Each agent ends its child, restores the NIC, compares it with
//     its earlier state (state.go), and removes its directory.
//
// Step 5 needs nothing from Run: an agent also takes it when its input ends or stays silent, or
// when it gets a signal. If the agent itself is killed, its child dies with it, and the script
// starts another agent that only cleans up.
package hosts

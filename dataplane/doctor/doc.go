// Package doctor examines whether poll-mode processes will run well on a machine: kernel,
// privileges, memory, cores and NICs. It changes nothing, and opens a port only on a link of its
// own. The package serves only this module's packages and programs.
//
// A Need describes the workload: loops on cores, and interface queues. Examine checks its
// requirements in start-up order and returns a report (Page) of findings (Line). Every finding that
// is not green includes a fix. If the Need is Bare, the report covers the machine in general.
//
// Source abstracts the machine, so that tests can simulate any.
package doctor

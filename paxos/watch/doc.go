// Package watch looks at running processes from outside.
//
// Sources are the control sockets of processes on this machine, and the addresses of exporters on
// others. They are asked only when somebody looks: an Exporter when Prometheus scrapes it, a
// Cluster once for each picture of the screen. So a process that nobody looks at does nothing for
// it, and one that is looked at needs no port of its own. A process that wants one, as in a
// container, runs a Service.
package watch

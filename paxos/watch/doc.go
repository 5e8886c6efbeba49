// Package watch monitors running processes: a Prometheus exporter, health checks and a live
// display.
//
// Sources are the control sockets of processes on this machine, and the addresses of exporters on
// others. They are queried only on demand: an Exporter when Prometheus scrapes it, a Cluster once
// for each refresh of the screen. So an unmonitored process pays nothing, and a monitored one needs
// no port of its own. A process that wants one, as in a container, runs a Service.
package watch

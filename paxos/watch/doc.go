// Package watch monitors running processes: a Prometheus exporter and health checks.
//
// Sources are the control sockets of processes on this machine, and the addresses of exporters on
// others. An Exporter queries them only when Prometheus scrapes it. So an unmonitored process pays
// nothing, and a monitored one needs no port of its own. A process that wants one, as in a
// container, runs a Service.
package watch

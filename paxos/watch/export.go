package watch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"wirepaxos/internal/connlimit"
	"wirepaxos/paxos/control"
)

// The HTTP paths of an Exporter.
const (
	MetricsPath = "/metrics" // for Prometheus
	statusPath  = "/status"  // the answers of all processes in JSON, for other Sources
)

// prefix begins the names of all metrics.
const prefix = "wirepaxos_"

// Exporter exports the metrics of Sources to Prometheus. It queries them at each scrape.
type Exporter struct {
	sources *Sources
	warn    func(format string, args ...any)

	mu     sync.Mutex
	groups map[string][]labels // that a process ran when it answered last, by source
	silent map[string]bool
}

// NewExporter returns an Exporter. It warns once when a process ceases to answer.
func NewExporter(s *Sources, warn func(format string, args ...any)) *Exporter {
	return &Exporter{sources: s, warn: warn, groups: map[string][]labels{},
		silent: map[string]bool{}}
}

// Serve answers on an address until ctx ends. ready is called with the address once it listens.
func (e *Exporter) Serve(ctx context.Context, address string, ready func(net.Addr)) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fmt.Errorf("%w: choose another address with --listen", err)
	}
	server := newServer(e.pages())
	defer context.AfterFunc(ctx, func() { server.Close() })()
	ready(l.Addr())
	if err := server.Serve(connlimit.ForOperators(l)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// pages answers MetricsPath and statusPath.
func (e *Exporter) pages() *http.ServeMux {
	registry := prometheus.NewRegistry()
	registry.MustRegister(e)
	pages := http.NewServeMux()
	pages.Handle(MetricsPath, promhttp.HandlerFor(registry,
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	pages.HandleFunc(statusPath, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(e.sources.Ask(r.Context())) // fails if the client has gone
	})
	return pages
}

// Describe implements prometheus.Collector. It describes nothing: the set of metrics depends on the
// processes.
func (e *Exporter) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (e *Exporter) Collect(metrics chan<- prometheus.Metric) {
	answers := e.sources.Ask(context.Background())
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, a := range answers {
		if a.Status != nil {
			e.groups[a.Socket] = nil
		}
	}
	for _, a := range answers {
		if a.Status == nil {
			e.collectSilent(a, metrics)
			continue
		}
		common := labels{"cluster", a.Status.Cluster, "group",
			strconv.Itoa(int(a.Status.Group)), "socket", a.Socket}
		e.groups[a.Socket] = append(e.groups[a.Socket], common)
		e.silent[a.Socket] = false
		metrics <- up(common, 1)
		for _, n := range numbers(a.Status, common) {
			metrics <- n.metric()
		}
		for i := range a.Status.Proposers {
			metrics <- timeToChosen(&a.Status.Proposers[i], common)
		}
	}
}

// collectSilent says that a process does not answer. Its groups are those that it ran before.
func (e *Exporter) collectSilent(a control.ProcessAnswer, metrics chan<- prometheus.Metric) {
	if !e.silent[a.Socket] {
		e.silent[a.Socket] = true
		e.warn("%s", a.Error)
	}
	for _, common := range e.groups[a.Socket] {
		metrics <- up(common, 0)
	}
	if len(e.groups[a.Socket]) == 0 {
		metrics <- up(labels{"cluster", "", "group", "", "socket", a.Socket}, 0)
	}
}

func up(common labels, value float64) prometheus.Metric {
	return constant("up", "Whether the loop answers.", common, prometheus.GaugeValue, value)
}

func (n *number) metric() prometheus.Metric {
	kind := prometheus.GaugeValue
	if n.counts {
		kind = prometheus.CounterValue
	}
	return constant(n.name, n.path+" of `wirepaxos status`.", n.labels, kind, n.value)
}

func constant(name, help string, l labels, kind prometheus.ValueType,
	value float64) prometheus.Metric {
	names, values := l.split()
	return prometheus.MustNewConstMetric(prometheus.NewDesc(prefix+name, help, names, nil), kind,
		value, values...)
}

// The buckets of timeToChosen end at powers of two, as a proposer counts: from a microsecond to 17
// seconds.
const firstBucket, lastBucket = 10, 34

// timeToChosen returns a histogram of the instances that a proposer had chosen.
func timeToChosen(p *control.ProposerStatus, common labels) prometheus.Metric {
	buckets, count := map[float64]uint64{}, uint64(0)
	for _, n := range p.Took {
		count += n
	}
	for i := firstBucket; i <= lastBucket; i++ {
		sum := uint64(0)
		for below, n := range p.Took {
			if below <= 1<<i {
				sum += n
			}
		}
		buckets[time.Duration(1<<i).Seconds()] = sum
	}
	names, values := common.with("node", strconv.Itoa(int(p.ID))).split()
	return prometheus.MustNewConstHistogram(prometheus.NewDesc(prefix+"proposer_choice_seconds",
		"Time from the proposal of an instance until it was chosen.", names, nil),
		count, time.Duration(p.TookSum).Seconds(), buckets, values...)
}

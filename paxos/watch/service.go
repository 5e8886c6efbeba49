package watch

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"wirepaxos/internal/connlimit"
	"wirepaxos/internal/forksafe"
	"wirepaxos/paxos/control"
)

// What a Service answers besides MetricsPath and statusPath: 200 and "ok", or 503 and the reasons.
const (
	readyPath  = "/readyz"  // the process can serve: see control.Status.Unready
	healthPath = "/healthz" // it starts, or its loops answer; else a restart may help
)

// Service answers health checks and scrapes over HTTP for the process that it runs in. Until Attach
// that process is healthy, and not ready. A nil Service does nothing.
type Service struct {
	name     string // of this process in metrics
	server   *http.Server
	sources  *Sources
	status   atomic.Pointer[func() ([]*control.Status, error)]
	stopping atomic.Bool
}

// Listen answers on an address until Close. For an empty address it returns nil.
func Listen(address string) (*Service, error) {
	if address == "" {
		return nil, nil
	}
	l, err := forksafe.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: write a free address, as HOST:PORT or :PORT", err)
	}
	host, _ := os.Hostname() // the port alone will do
	s := &Service{name: fmt.Sprintf("%s:%d", host, l.Addr().(*net.TCPAddr).Port)}
	s.sources = &Sources{timeout: timeout, found: map[string]*query{s.name: nil}, get: s.ask}
	pages := NewExporter(s.sources, func(string, ...any) {}).pages()
	pages.HandleFunc(readyPath, s.answerReady)
	pages.HandleFunc(healthPath, s.answerHealth)
	s.server = newServer(pages)
	go s.server.Serve(connlimit.ForOperators(l)) // until Close
	return s, nil
}

// Attach sets the function that returns the status of each loop, on any goroutine. While its error
// begins with "starting: ", the process is still healthy. A later call replaces the function.
func (s *Service) Attach(status func() ([]*control.Status, error)) {
	if s != nil {
		s.status.Store(&status)
	}
}

// Stopping makes the process not ready for good.
func (s *Service) Stopping() {
	if s != nil {
		s.stopping.Store(true)
	}
}

// Close closes the listener and its connections.
func (s *Service) Close() {
	if s != nil {
		_ = s.server.Close() // nobody could act on it
	}
}

const starting = "starting: it bootstraps or joins the cluster, or reads its state directory: " +
	"its log says which"

func (s *Service) ask(string) (all []control.ProcessAnswer) {
	status := s.status.Load()
	if status == nil {
		return []control.ProcessAnswer{{Socket: s.name, Error: starting}}
	}
	loops, err := (*status)()
	if err != nil {
		return []control.ProcessAnswer{{Socket: s.name, Error: err.Error()}}
	}
	for _, l := range loops {
		all = append(all, control.ProcessAnswer{Socket: s.name, Status: l})
	}
	return all
}

func (s *Service) answerReady(w http.ResponseWriter, r *http.Request) {
	if s.stopping.Load() {
		answerCheck(w, []string{"stopping"})
		return
	}
	var reasons []string
	answers := s.sources.Ask(r.Context())
	for _, a := range answers {
		if a.Status == nil {
			reasons = append(reasons, a.Error)
			continue
		}
		for _, why := range a.Status.Unready {
			if len(answers) > 1 {
				why = fmt.Sprintf("group %d: %s", a.Status.Group, why)
			}
			reasons = append(reasons, why)
		}
	}
	answerCheck(w, slices.Compact(reasons))
}

func (s *Service) answerHealth(w http.ResponseWriter, r *http.Request) {
	var reasons []string
	for _, a := range s.sources.Ask(r.Context()) {
		if a.Status == nil && !strings.HasPrefix(a.Error, "starting: ") && !s.stopping.Load() {
			reasons = append(reasons, a.Error)
		}
	}
	answerCheck(w, reasons)
}

func answerCheck(w http.ResponseWriter, reasons []string) {
	if len(reasons) > 0 {
		http.Error(w, strings.Join(reasons, "\n"), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

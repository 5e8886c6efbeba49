package control

import (
	"sync"
	"time"
)

// BootstrapRequest asks a node that waits for its cluster to begin a new one. Its answer is a
// Bootstrap. The permission lasts for PermitFor, so it ends when the operator's command does.
const BootstrapRequest = "bootstrap"

// PermitFor is the time for which one BootstrapRequest holds.
const PermitFor = 2 * time.Second

// Bootstrap says how far a node is with a new cluster.
type Bootstrap struct {
	State BootstrapState `json:"state"`
	Text  string         `json:"text,omitempty"` // what the node waits for
}

// BootstrapState is the progress of a bootstrap.
type BootstrapState string

// The states of a bootstrap.
const (
	BootstrapWaits     BootstrapState = "waits"
	BootstrapBegan     BootstrapState = "began"     // this start of the node has founded a cluster
	BootstrapExists    BootstrapState = "exists"    // the node has a cluster, or hears one
	BootstrapForbidden BootstrapState = "forbidden" // the node may only join
)

// Permit connects the BootstrapRequests of a control socket with the node's bootstrap. It is safe
// for concurrent use. A nil Permit is never given.
type Permit struct {
	mu     sync.Mutex
	until  time.Time
	answer Bootstrap
}

// IsGiven reports whether an operator is asking for a new cluster.
func (p *Permit) IsGiven() bool {
	if p == nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.answer.State == BootstrapWaits && time.Now().Before(p.until)
}

// Report sets the answer to further requests.
func (p *Permit) Report(b Bootstrap) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.answer = b
}

// ask handles a request. runs says that the node has started.
func (p *Permit) ask(runs bool) Bootstrap {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case runs && p.answer.State != BootstrapBegan:
		return Bootstrap{State: BootstrapExists}
	case p.answer.State == "":
		return Bootstrap{State: BootstrapWaits}
	case p.answer.State == BootstrapWaits:
		p.until = time.Now().Add(PermitFor)
	}
	return p.answer
}

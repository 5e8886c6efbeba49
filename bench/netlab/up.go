package netlab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// owned has the labs that this process owns, for Down by name.
var owned struct {
	sync.Mutex
	labs map[string]*Lab
}

// Up builds a lab and returns when all its links have a carrier. The caller owns it and must call
// Down, also after cancelling ctx, which starts the same. After an error nothing is left behind.
//
// Up returns ErrRunning if a lab of that name runs. It removes one whose owner died.
func Up(ctx context.Context, spec Spec) (*Lab, error) {
	if err := spec.validate(); err != nil {
		return nil, err
	}
	if err := privileged(); err != nil {
		return nil, fmt.Errorf("lab %s: %w", spec.Name, err)
	}
	s := &state{
		Name: spec.Name, Phase: PhaseBuilding, Created: time.Now(), Owner: self(),
		Direct: spec.direct(), Bridge: spec.Bridge, MTU: spec.MTU, Hosts: spec.hosts(),
		Test: os.Getenv(testVariable),
	}
	if err := claim(s); err != nil {
		return nil, err
	}
	lab := &Lab{name: s.Name, hosts: s.Hosts, direct: s.Direct, bridge: s.Bridge, owner: true,
		processes: make(map[*Process]struct{})}
	whole := false
	defer func() {
		if !whole { // a panic
			_ = errors.Join(lab.release(), s.clean())
		}
	}()
	err := lab.build(ctx, &spec)
	if err == nil {
		err = update(s.Name, func(s *state) error {
			s.Phase = PhaseUp
			if lab.switched() {
				s.Server = s.Owner
			}
			return nil
		})
	}
	whole = true
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lab %s: %w", s.Name, err), lab.release(), s.clean())
	}
	lab.own(ctx)
	return lab, nil
}

// own registers the lab as this process's own, and calls Down when ctx is cancelled. The lock makes
// a Down that comes at once wait.
func (l *Lab) own(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// the caller's own Down returns the same error
	l.unwatch = context.AfterFunc(ctx, func() { _ = l.Down() })
	owned.Lock()
	defer owned.Unlock()
	if owned.labs == nil {
		owned.labs = make(map[string]*Lab)
	}
	owned.labs[l.name] = l
}

// build makes the namespaces, the links and the switch.
func (l *Lab) build(ctx context.Context, spec *Spec) error {
	if err := prepareNamespaceDir(); err != nil {
		return err
	}
	if !l.direct {
		if err := addNamespace(namespaceOf(l.name, switchName)); err != nil {
			return err
		}
	}
	for _, h := range l.hosts {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := addNamespace(h.Namespace); err != nil {
			return err
		}
	}
	var err error
	if l.direct {
		err = l.joinDirectly(spec)
	} else {
		err = l.joinBySwitch(spec)
	}
	if err != nil {
		return err
	}
	for _, h := range l.hosts {
		configure := func() error { return configureHost(h, l.hosts, l.switched()) }
		if err := inNamespace(h.Namespace, configure); err != nil {
			return fmt.Errorf("host %s: %w", h.Name, err)
		}
	}
	for _, h := range l.hosts {
		wait := func() error { return waitUp(ctx, h.Interface) }
		if err := inNamespace(h.Namespace, wait); err != nil {
			return fmt.Errorf("host %s: %w", h.Name, err)
		}
	}
	if spec.Segmented {
		if err := l.segment(); err != nil {
			return err
		}
	}
	if l.direct {
		return nil
	}
	waitEnds := func() error {
		for slot := range l.hosts {
			if err := waitUp(ctx, endName(slot)); err != nil {
				return err
			}
		}
		return nil
	}
	if err := inNamespace(namespaceOf(l.name, switchName), waitEnds); err != nil || l.bridge {
		return err
	}
	l.server, err = serveDelays(l.name, l.tables, len(l.hosts))
	return err
}

// segment implements Spec.Segmented. The end that sends to a host cuts the batches: a port of the
// bridge, or the other host.
func (l *Lab) segment() error {
	for slot, h := range l.hosts {
		namespace, sender := namespaceOf(l.name, switchName), endName(slot)
		if l.direct {
			namespace, sender = h.Namespace, h.Interface
		}
		err := inNamespace(namespace, func() error { return cutBatches(sender) })
		if err == nil {
			err = inNamespace(h.Namespace, func() error { return pollRedirected(h.Interface) })
		}
		if err != nil {
			return fmt.Errorf("host %s: %w", h.Name, err)
		}
	}
	return nil
}

func (l *Lab) joinDirectly(spec *Spec) error {
	near, far := l.hosts[0], l.hosts[1]
	return inNamespace(near.Namespace, veth{
		near: near.Interface, nearMAC: near.MAC, far: far.Interface, farMAC: far.MAC,
		farNamespace: far.Namespace, mtu: spec.MTU, queues: 1,
	}.add)
}

func (l *Lab) joinBySwitch(spec *Spec) error {
	return inNamespace(namespaceOf(l.name, switchName), func() (err error) {
		for slot, h := range l.hosts {
			pair := veth{
				near: endName(slot), far: h.Interface, farMAC: h.MAC, farNamespace: h.Namespace,
				mtu: spec.MTU, queues: h.Queues,
			}
			if err := pair.add(); err != nil {
				return err
			}
			if l.bridge {
				continue
			}
			if err := plainFrames(endName(slot)); err != nil {
				return err
			}
		}
		if l.bridge {
			err = buildBridge(len(l.hosts))
		} else {
			l.tables, err = buildSwitch(spec, l.hosts)
		}
		if err != nil {
			return err
		}
		for slot := range l.hosts {
			if err := setUp(endName(slot)); err != nil {
				return err
			}
		}
		return nil
	})
}

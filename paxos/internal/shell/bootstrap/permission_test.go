package bootstrap

import "testing"

// waiting returns three empty nodes that no operator has asked for a cluster.
func waiting(t *testing.T) (a, b, c *Founder) {
	a, b, c = three(t)
	for _, f := range []*Founder{a, b, c} {
		f.Permit(false)
	}
	talk(a, b, c)
	return a, b, c
}

func TestOnlyAPermissionFounds(t *testing.T) {
	a, b, c := waiting(t)
	for _, f := range []*Founder{a, b, c} {
		want(t, f, Listed, "since its state directory is empty")
	}
	b.Permit(true)
	talk(a, b, c)
	for _, f := range []*Founder{a, b, c} {
		want(t, f, Begun, "")
		if !f.IsFounder() || f.Status().Permits {
			t.Errorf("%s is no founder, or passes its permission on: %+v", f.Address, f.Status())
		}
	}
}

// The others do not keep a permission alive that its node has lost.
func TestPermissionEnds(t *testing.T) {
	a, b, c := waiting(t)
	c.NoFound = true
	a.Permit(true)
	talk(a, b, c)
	want(t, b, Proposed, "")
	a.Permit(false)
	talk(a, b, c)
	c.NoFound = false
	talk(a, b, c)
	for _, f := range []*Founder{a, b, c} {
		want(t, f, Listed, "")
	}
}

func TestNoFoundOutranksThePermission(t *testing.T) {
	a, b, c := waiting(t)
	a.NoFound = true
	a.Permit(true)
	talk(a, b, c)
	want(t, b, Listed, "")
}

func TestPermissionBesideACluster(t *testing.T) {
	a, b, c := three(t)
	talk(a, b, c)
	empty := start(t, a.List, "a", false)
	talk(empty, b)
	if !empty.HearsCluster() {
		t.Error("it does not hear the cluster")
	}
	talk(empty, b, c)
	if empty.Status().Cluster != b.Status().Cluster || empty.IsFounder() {
		t.Errorf("it has not joined: %+v", empty.Status())
	}
}

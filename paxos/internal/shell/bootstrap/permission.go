package bootstrap

import "slices"

// Empty state directories look the same at a first start and with volumes that are not mounted. So
// only an operator's permission begins a cluster (F3). It is never stored: each answer says whether
// its sender has the permission now, and no node passes on that of another.

// Permit sets Permitted.
func (f *Founder) Permit(permitted bool) {
	f.Permitted = permitted
	f.step()
}

// permits reports whether this node has the permission, and can still use it.
func (f *Founder) permits() bool { return f.Permitted && !f.NoFound && f.status.Phase < Pinned }

// MayFound reports whether this node or a listed one has the permission.
func (f *Founder) MayFound() bool {
	return f.permits() || f.count(func(a *Status) bool { return a.Permits }) > 0
}

// IsFounder reports whether the node has pinned a cluster that names its identity.
func (f *Founder) IsFounder() bool {
	return f.status.Phase >= Pinned && f.isNamedIn(f.status.Charter)
}

func (f *Founder) isNamedIn(c Charter) bool {
	return slices.ContainsFunc(c.Servers,
		func(n Server) bool { return n.Identity == f.status.Identity })
}

// HearsCluster reports whether a node answers for a cluster that was founded without this
// directory. This node then founds nothing, whatever its permission.
func (f *Founder) HearsCluster() bool {
	return slices.ContainsFunc(f.answers, func(a *Status) bool {
		return a != nil && a.Phase >= Pinned && !f.isNamedIn(a.Charter)
	})
}

// differs reports whether an answer keeps this node from founding by its list or its settings.
func (f *Founder) differs(a *Status) bool {
	return f.Address != "" && !f.NoFound && f.List.difference(a.Charter) != ""
}

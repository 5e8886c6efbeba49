package cluster

import "slices"

// FindProcess returns the ids of the nodes that one process runs for "--id 1,2". The first is that
// of Find. The others go by their id, or in a paxos.conf also by the number of their role.
//
// A paxos.conf cannot give servers with one address a queue or a port each. So the process of one
// of them runs them all.
func (f *File) FindProcess(roles Roles, numbers []uint16) ([]uint16, error) {
	first, err := f.Find(roles, numbers[0])
	if err != nil {
		return nil, err
	}
	e, err := f.EndpointOf(first.ID)
	if err != nil {
		return nil, err
	}
	ids := []uint16{first.ID}
	for _, number := range numbers[1:] {
		n, err := f.findFurther(&e, number, ids)
		if err != nil {
			return nil, err
		}
		ids = append(ids, n.ID)
	}
	if f.names == nil || roles == Client {
		return ids, nil
	}
	for _, n := range e.Nodes {
		if n.Roles != Client && !slices.Contains(ids, n.ID) {
			ids = append(ids, n.ID)
		}
	}
	return ids, nil
}

// findFurther returns the node that a number after the first one means. It prefers a node of the
// endpoint that has this number in a paxos.conf, and is not taken.
func (f *File) findFurther(e *Endpoint, number uint16, taken []uint16) (Node, error) {
	for _, n := range e.Nodes {
		name, named := f.confNameOf(n)
		if named && name.number == number && !slices.Contains(taken, n.ID) {
			return n, nil
		}
	}
	return f.Node(number)
}

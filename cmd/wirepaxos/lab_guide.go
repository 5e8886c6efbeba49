package main

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

// explain prints a new lab, and the commands of docs/latency.md for its hosts and its cluster file.
func (o *labFlags) explain(lab *netlab.Lab) error {
	fmt.Printf("lab %s is up:\n", o.name)
	for _, h := range lab.Hosts() {
		fmt.Printf("  host %-4s  namespace %s  %s  %v  %v\n", h.Name, h.Namespace,
			h.Interface, h.MAC, h.IP)
	}
	path := rig.FileIn(labDir(o.name))
	fmt.Printf("cluster file: %s\n", path)
	f, err := loadFile(path)
	if err != nil {
		return err
	}
	g := labGuide{name: o.name}
	for _, e := range f.Endpoints() {
		g.add(&e)
	}
	result := string(f.Transport) + ".json"
	fmt.Printf("\nStart the nodes, each in a terminal of its own:\n%s", g.nodes)
	fmt.Printf("Measure latency against throughput:\n%s --sweep clients --json %s\n",
		g.client, result)
	if f.Transport == cluster.TransportAFXDP {
		fmt.Println("To compare with UDP, repeat all lines with --transport udp, and write udp.json.")
	}
	fmt.Printf("Stop the nodes, and measure the network's baseline:\n%s", g.floorReplicas)
	fmt.Printf("%s --sweep clients --json floor.json\n", g.floorClient)
	fmt.Printf("Plot the results:\n  wirepaxos bench report %s floor.json\n", result)
	fmt.Printf("\nOr start all nodes with one command:\n  %s\n", g.command("run"))
	fmt.Printf("Remove the lab:\n  %s\n", g.command("down"))
	return nil
}

// labGuide collects the command lines for the processes of a lab.
type labGuide struct {
	name                 string
	nodes, floorReplicas string // whole lines
	client, floorClient  string // the beginning of a line
}

func (g *labGuide) command(verb string) string {
	if g.name == defaultLab {
		return "wirepaxos lab " + verb
	}
	return "wirepaxos lab " + verb + " --name " + g.name
}

// add adds the lines for the process of an endpoint.
func (g *labGuide) add(e *cluster.Endpoint) {
	dir := labDir(g.name)
	line := func(command, ids string) string {
		return fmt.Sprintf("  %s %s -- wirepaxos %s --id %s -f %s", g.command("exec"), e.Host,
			command, ids, rig.FileIn(dir))
	}
	var ids []string
	for _, n := range e.Nodes {
		ids = append(ids, fmt.Sprint(n.ID))
	}
	all := strings.Join(ids, ",")
	roles := e.Nodes[0].Roles
	if roles == cluster.Client {
		g.client = line("client", all) + " --experiment" + rig.KeyFlag(dir, len(ids) == 1)
		g.floorClient = line("bench floor client", ids[0])
		return
	}
	command := roles.Names()[0]
	if roles.Has(cluster.Replica) {
		command = "replica"
	}
	g.nodes += line(command, all) + " --experiment" + rig.KeyFlag(dir, false) + "\n"
	isVoter := func(n cluster.Node) bool { return n.Roles.Has(cluster.Acceptor) && !n.Spare }
	if i := slices.IndexFunc(e.Nodes, isVoter); i >= 0 {
		g.floorReplicas += line("bench floor replica", ids[i]) + "\n"
	}
}

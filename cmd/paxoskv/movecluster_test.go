package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

// startNode starts a Redis in cluster mode, which knows no other node.
func startNode(t *testing.T) *redistest.Server {
	return redistest.Start(t, "--cluster-enabled", "yes", "--cluster-port", "PORT")
}

// startShards starts a cluster with 3,000 keys, and a master for each range of slots.
func startShards(t *testing.T, ranges ...string) (nodes []*redistest.Server) {
	for _, slots := range ranges {
		node := startNode(t)
		node.Must("CLUSTER ADDSLOTSRANGE " + slots)
		if len(nodes) > 0 {
			meet(node, nodes[0])
		}
		nodes = append(nodes, node)
	}
	var sets [][]string
	for n := range 3000 {
		sets = append(sets, []string{"SET", fmt.Sprint("k", n), fmt.Sprint(n)})
	}
	for _, node := range nodes {
		await(t, "the cluster is up", func() bool {
			return strings.Contains(node.Must("CLUSTER INFO").(string), "cluster_state:ok")
		})
		node.Pipe(sets...) // it takes those of its slots
	}
	return nodes
}

func meet(node, other *redistest.Server) {
	bus := other.Must("CONFIG GET cluster-port").([]any)[1]
	node.Must(fmt.Sprint("CLUSTER MEET ", strings.Replace(other.Address, ":", " ", 1), " ", bus))
}

func TestImportOneShard(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	node, empty := startShards(t, "0 16383")[0], startNode(t)
	meet(empty, node)
	id := empty.Must("CLUSTER MYID").(string)
	await(t, "the nodes know each other", func() bool {
		return strings.Contains(node.Must("CLUSTER NODES").(string), id) &&
			strings.Contains(empty.Must("CLUSTER NODES").(string), "0-16383")
	})
	importing(t, "redis://"+empty.Address, address).fails("serves no slots", untouched)
	m := importing(t, "redis://"+node.Address, address)
	m.awaitInStep()
	node.Must("SET last 1")
	m.signal(os.Interrupt)
	m.succeeds("has 3001 keys", switchOver)

	m = importing(t, "redis://"+node.Address, address, "--flush")
	m.awaitInStep()
	node.Must("CLUSTER SETSLOT 1 MIGRATING " + id)
	m.endsWithoutSwitch(false, "is moving a slot")
}

// The steps of the manual move a cluster of several shards.
func TestImportShardsInTurn(t *testing.T) {
	tier.System(t)
	t.Parallel()
	secret := writeFile(t, "paxoskv.password", "new\n")
	folder := filepath.Dir(secret)
	address, _ := startAlone(t, "--password-file", secret)
	nodes := startShards(t, "0 8000", "8001 16383")
	importing(t, "redis://"+nodes[0].Address, address, "--password-file", secret).
		fails("cluster of 2 shards", "--add", untouched)
	m := &manual{t, folder, strings.NewReplacer("10.0.0.7:6379", nodes[0].Address, "10.0.0.8:6379",
		nodes[1].Address, "10.0.0.1:6379", address, "/etc/wirepaxos", folder), address, ""}
	var last *moving
	for _, line := range m.lines("../../docs/store.md", "### Moving in from a Redis Cluster", 4) {
		last = m.start(line).succeeds()
	}
	last.succeeds("done: the store has 3000 keys")
}

// A key that two files have is reported, and keeps the value of the first.
func TestAddReportsDuplicates(t *testing.T) {
	tier.System(t)
	t.Parallel()
	address, _ := startAlone(t)
	source, store := redistest.Start(t), redistest.Dial(t, address)
	source.Must("SET a 1", "SET b 1", "SELECT 1", "SET c 1")
	importing(t, source.Save(), address, "--add").succeeds("has 3 keys")
	first := source.Describe()
	source.Must("FLUSHALL", "SET a 2", "SET c 2", "SELECT 1", "SET c 2")
	source.Do("EVAL", "for i = 1, 3000 do redis.call('set', i, i) end", "0")
	file := source.Save()
	importing(t, file, address, "--add").
		fails(`has 2 keys of this file: key "a", key "c" of database 1 (--skip`, untouched)
	importing(t, file, address, "--add", "--flush").fails("give only one")
	importing(t, "redis://"+source.Address, address, "--add").fails("only an RDB file", untouched)
	importing(t, writeFile(t, "a", appendOnly("FLUSHALL")), address, "--add").
		fails("only an RDB file", untouched)
	store.Must("CONFIG SET maxmemory 100kb")
	importing(t, file, address, "--add", "--skip").fails("its maxmemory is", untouched)
	store.Must("CONFIG SET maxmemory 0")
	store.Has(first)

	importing(t, file, address, "--add", "--skip").succeeds(`left out 2 keys: key "a", key "c" of`)
	want := source.Describe()
	maps.Copy(want, first)
	store.Has(want)
}

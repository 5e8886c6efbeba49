// Command boltstore is a replicated key-value store on bbolt, and an example of a
// replica.DiskMachine. Start three, with -node 1 to 3, each with its own -dir and -http.
// Only the first start has -bootstrap:
//
//	PEERS=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103
//	go run . -peers $PEERS -node 1 -dir d1 -http localhost:8001 -bootstrap
//
//	curl -X PUT -d hello localhost:8001/greeting    # sets the value
//	curl -d ', world' localhost:8002/greeting       # appends to it
//	curl localhost:8003/greeting
package main

import (
	"context"
	"flag"
	"io"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/replica"
)

func main() {
	peers := flag.String("peers", "", "the UDP addresses of all replicas")
	node := flag.Uint("node", 0, "this replica's place in that list, from 1")
	dir := flag.String("dir", "state", "the directory for log and database")
	listen := flag.String("http", "localhost:8000", "the address for clients")
	key := flag.String("key", "", "the cluster's key file; not needed on the loopback")
	bootstrap := flag.Bool("bootstrap", false, "begin a new cluster; only for the first start")
	flag.Parse()
	f, err := cluster.FromPeers(*peers)
	if err != nil {
		log.Fatal(err)
	}
	if err := os.MkdirAll(*dir, 0o700); err != nil {
		log.Fatal(err)
	}
	s := &store{dir: *dir}
	if err := s.open(); err != nil {
		log.Fatal(err)
	}
	r, err := replica.Open(replica.Config{File: f, Node: uint16(*node), StateDir: *dir, Machine: s,
		KeyFile: *key, Bootstrap: *bootstrap, Log: slog.Default()})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(*listen, server{r, s}))
}

type server struct {
	replica *replica.Replica
	store   *store
}

func (s server) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	ctx, cancel := context.WithTimeout(q.Context(), 10*time.Second)
	defer cancel()
	var result []byte
	key := q.URL.EscapedPath()
	body, err := io.ReadAll(http.MaxBytesReader(w, q.Body, 1<<20))
	switch {
	case err != nil || key == "" || len(key) > 1000: // Apply must not fail for a bad command
		http.Error(w, "a key has 1 to 1,000 bytes, and a body at most 1 MiB", http.StatusBadRequest)
		return
	case q.Method == http.MethodPut || q.Method == http.MethodPost:
		result, err = s.replica.Submit(ctx, append([]byte(q.Method+" "+key+" "), body...))
	default:
		refused := s.replica.Read(ctx, func() { result, err = s.store.get(key) })
		if refused != nil {
			err = refused
		}
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	_, _ = w.Write(result) // the client may have left
}

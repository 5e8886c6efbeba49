// Command seeds is the part of `wirepaxos sim` that mutants need. It builds in a fraction of the
// time, which matters because each mutant is built separately.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"

	"wirepaxos/paxos/sim"
)

func main() {
	name := flag.String("profile", "chaos", "kinds of faults")
	seeds := flag.Uint64("seeds", 1, "number of seeds, counted up from 1")
	path := flag.String("json", "", "file to write the results to")
	flag.Parse()
	profile, err := sim.FindProfile(*name)
	if err != nil {
		log.Fatal(err)
	}
	run := sim.Seeds{Profile: profile, First: 1, N: *seeds, Failures: os.Stdout}
	report := run.Run(context.Background())
	text, err := json.Marshal(report)
	if err == nil {
		err = os.WriteFile(*path, text, 0o600)
	}
	if err != nil {
		log.Fatal(err)
	}
	if len(report.Failed) > 0 {
		os.Exit(1)
	}
}

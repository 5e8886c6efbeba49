// Command seeds is the part of `wirepaxos sim` that mutants need. It builds in a fraction of the
// time, which matters because each mutant is linked separately.
//
// It prints "seed N" before each seed, so that a panic has one too, and "failed RULE" after the
// first that fails.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"

	"wirepaxos/paxos/sim"
)

func main() {
	name := flag.String("profile", "chaos", "kinds of faults")
	first := flag.Uint64("first", 1, "the first seed")
	last := flag.Uint64("last", 1, "the last seed")
	flag.Parse()
	profile, err := sim.FindProfile(*name)
	if err != nil {
		log.Fatal(err)
	}
	for seed := *first; seed <= *last; seed++ {
		fmt.Println("seed", seed)
		if v := sim.Run(sim.Config{Seed: seed, Profile: profile}).Violation; v != nil {
			fmt.Println("failed", v.Rule)
			os.Exit(1)
		}
	}
}

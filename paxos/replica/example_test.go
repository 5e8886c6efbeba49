package replica_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"log"

	"wirepaxos/paxos/replica"
)

// counter is a state machine that adds numbers up.
type counter struct{ sum int64 }

func (c *counter) Apply(command replica.Command) []byte {
	n, _ := binary.Varint(command.Data)
	c.sum += n
	return binary.AppendVarint(nil, c.sum)
}

// IsShort is optional: the loop applies these commands itself, and no other thread has to wake up.
func (c *counter) IsShort([]byte) bool { return true }

func (c *counter) Checkpoint() func(io.Writer) error {
	frozen := c.sum
	return func(w io.Writer) error { return binary.Write(w, binary.BigEndian, frozen) }
}

func (c *counter) Restore(r io.Reader) error { return binary.Read(r, binary.BigEndian, &c.sum) }

// Three replicas count together. Open does the same for replicas on machines of their own.
func Example() {
	var machines []*counter
	all, err := replica.Local(3, func() replica.Machine {
		machines = append(machines, &counter{})
		return machines[len(machines)-1]
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	for i, r := range all {
		defer r.Close()
		result, err := r.Submit(ctx, binary.AppendVarint(nil, int64(i+1)))
		if err != nil {
			log.Fatal(err)
		}
		sum, _ := binary.Varint(result)
		fmt.Println("the sum is", sum)
	}
	err = all[0].Read(ctx, func() { fmt.Println("replica 1 has", machines[0].sum) })
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// the sum is 1
	// the sum is 3
	// the sum is 6
	// replica 1 has 6
}

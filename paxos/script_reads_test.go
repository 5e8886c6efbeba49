package paxos

import (
	"fmt"

	"github.com/cockroachdb/datadriven"
)

// read begins a read at a learner: "read learner 6".
func (s *script) read(d *datadriven.TestData) {
	name := d.CmdArgs[0].Key + " " + d.CmdArgs[1].Key
	out := s.outs[name]
	out.Reset()
	begin := s.roles[name].(*Learner).Read
	if d.HasArg("ping") {
		begin = s.roles[name].(*Learner).Ping
	}
	fmt.Fprintf(&s.said, "read %d begins\n", begin(s.now, out))
	s.tell(out)
}

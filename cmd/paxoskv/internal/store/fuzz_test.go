package store

import (
	"regexp"
	"strings"
	"testing"

	"wirepaxos/paxos/replica"
)

// large matches numbers that make strings of many megabytes.
var large = regexp.MustCompile(`\d{6}`)

// FuzzCommands runs lines as commands: none ends a replica, and each has a reply.
func FuzzCommands(f *testing.F) {
	f.Add("SET a 1 EX 10 GET\nGETRANGE a -1 5\nLCS a b IDX\nMSET a b c d\nINCRBYFLOAT c 0x1p3")
	f.Add("BITFIELD a OVERFLOW SAT INCRBY i5 #1 9 GET u8 0\nBITPOS a 1 0 -1 BIT\nBITOP NOT a b")
	f.Add("RENAME a b\nCOPY a b DB 1 REPLACE\nSCAN 0 MATCH [a-c\\]* COUNT 2 TYPE set\nEXPIRE a -1 LT")
	f.Add("RPUSH l 3 1 2\nSADD s 1 2\nSORT l BY w* GET # GET h*->f LIMIT 1 1 DESC ALPHA STORE s")
	f.Add("LPOS l a RANK -1 COUNT 0\nLMPOP 2 l m LEFT COUNT 2\nSMOVE s t 1\nSINTERCARD 2 s t LIMIT 1")
	f.Add("ZADD z GT CH 1 a 2 b\nZRANGE z (1 +inf BYSCORE LIMIT 0 1 WITHSCORES\nZINTER 2 z y WEIGHTS 1 2")
	f.Add("HSET h f 1\nHRANDFIELD h -3 WITHVALUES\nHINCRBYFLOAT h f 0.1\nZRANGESTORE y z [a (c BYLEX REV")
	f.Add("XADD x MAXLEN ~ 1 LIMIT 5 1-* a b\nXGROUP CREATE x g 0\nXREADGROUP GROUP g c STREAMS x >\n" +
		"XDEL x 1\nXAUTOCLAIM x g d 0 - COUNT 1\nXCLAIM x g c 0 1 FORCE\nXINFO STREAM x FULL")
	f.Fuzz(func(t *testing.T, script string) {
		if large.MatchString(script) {
			t.Skip("takes too much memory")
		}
		s := newDataset()
		r := Request{Protocol: 2 + len(script)%2}
		for line := range strings.Lines(script) {
			if args := words(line); len(args) > 0 {
				r.Commands = [][][]byte{args}
				if len(s.Apply(replica.Command{Data: r.Append(nil), Level: Level})) < 2 {
					t.Errorf("%s: no reply", line)
				}
			}
		}
	})
}

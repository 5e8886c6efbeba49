package wal

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// FORMAT.md has the offsets of the code.
func TestFormatPage(t *testing.T) {
	page, err := os.ReadFile("FORMAT.md")
	if err != nil {
		t.Fatal(err)
	}
	fields := []struct {
		name   string
		offset int
	}{
		{"magic", offMagic}, {"check", offCheck}, {"data check", offDataCheck},
		{"previous check", offPreviousCheck}, {"log", offLog}, {"cluster", offCluster},
		{"group", offGroup}, {"node", offNode}, {"seat", offJoinEpoch}, {"sequence", offSequence},
		{"first", offFirst}, {"promised", offPromised}, {"promised to", offPromisedTo},
		{"low", offLow}, {"segment", offSegment}, {"block", offBlock},
		{"previous segment", offPrevSegment}, {"previous block", offPrevBlock},
		{"length", offLength}, {"version", offVersion}, {"made", offMade},
		{"more check", offMoreCheck},
		{"members", offMembers}, {"among", offAmong}, {"identity", offIdentity},
		{"clock", offClock}, {"time", offTime},
		{"previous sequence", offPrevSequence}, {"confirmed", offConfirmed}, {"voted", offVoted},
		{"high", offHigh}, {"saved", offSaved}, {"records", headerSize2},
		{"kind", offKind}, {"zero", offKind + 1}, {"data length", offDataLength},
		{"instance", offInstance}, {"ballot", offBallot}, {"incarnation", offIncarnation},
		{"data", outbox.RecordOverhead},
		{"end magic", 0}, {"end check", offEndCheck}, {"end log", offEndLog},
		{"end sequence", offEndSequence}, {"end segment", offEndSegment}, {"doubt", offEndDoubt},
		{"note check", offNoteCheck}, {"note length", offNoteLength}, {"note log", offNoteLog},
		{"note sequence", offNoteSequence}, {"place", offNotePlace}, {"positions", noteHeaderSize},
		{"piece length", 0}, {"piece check", 4}, {"piece", chunkHeader},
		{"checkpoint magic", 0}, {"checkpoint version", offStateVersion}, {"position", offPosition},
		{"values", offValues}, {"hash", offHash}, {"generation", offGeneration},
		{"zero", offGeneration + 4}, {"sessions", stateHeader},
		{"block length", 0}, {"block check", 4}, {"stream", chunkHeader}, {"used", offBlockUsed},
		{"block kind", offBlockKind}, {"file", offBlockFile}, {"block number", offBlockNumber},
	}
	rows := regexp.MustCompile(`(?m)^\| (\d+) \| (\d*) ?\| ([a-z ]+) \|`).FindAllSubmatch(page, -1)
	if len(rows) != len(fields) {
		t.Fatalf("%d fields, the code has %d", len(rows), len(fields))
	}
	end := 0
	for i, row := range rows {
		offset, size := 0, 0
		fmt.Sscan(string(row[1]), &offset)
		fmt.Sscan(string(row[2]), &size)
		if offset != fields[i].offset || string(row[3]) != fields[i].name || offset != end {
			t.Errorf("the page has %s at %d, the code %+v", row[3], offset, fields[i])
		}
		if end = offset + size; size == 0 || fields[i].name == "doubt" {
			end = 0 // the next table
		}
	}
	for kind, name := range map[paxos.RecordKind]string{outbox.RecordPromise: "promise",
		outbox.RecordAccept: "accept", outbox.RecordAgain: "again", kindCommit: "commit",
		kindChosen: "chosen"} {
		if row := fmt.Sprintf("\n| %d | %s | ", kind, name); !regexp.MustCompile(
			regexp.QuoteMeta(row)).Match(page) {
			t.Errorf("no row %q", row)
		}
	}
}

package delivery

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"unsafe"
)

// tables returns the rows of all tables of LAYOUT.md: their first three cells.
func tables(t *testing.T) (all [][][3]string) {
	t.Helper()
	text, err := os.ReadFile("LAYOUT.md")
	if err != nil {
		t.Fatal(err)
	}
	var rows [][3]string
	for _, line := range append(strings.Split(string(text), "\n"), "") {
		cells := strings.Split(line, "|")
		switch {
		case len(cells) > 4 && !strings.HasPrefix(line, "|---"):
			rows = append(rows, [3]string{strings.TrimSpace(cells[1]), strings.TrimSpace(cells[2]),
				strings.TrimSpace(cells[3])})
		case line == "" && rows != nil:
			all, rows = append(all, rows[1:]), nil // without its head
		}
	}
	return all
}

// The page says where everything lies, and the code has it there.
func TestLayoutPage(t *testing.T) {
	var e entry
	end := int(unsafe.Offsetof(e.node)) + 4
	want := [][]struct {
		at, size int
		name     string
	}{
		{{atMagic, 8, "magic"}, {atVersion, 4, "version"}, {atValues, 4, "values"},
			{atBytes, 8, "bytes"}, {atTrays, 4, "trays"}, {atCells, 4, "cells"},
			{atLargest, 4, "largest"}, {atGroup, 4, "group"}, {atCluster, 8, "cluster"},
			{atSettings, 8, "settings"}, {atShared, 8, "shared"}, {atEvents, 4, "events"},
			{atNext, 8, "next"},
			{atOldest, 8, "oldest"}, {atStarts, 8, "starts"}, {atEnded, 4, "ended"},
			{atHistory, 8, "history"}, {atBoot, 8, "boot"},
			{atRevision, 8, "revision"}, {atCatchingUp, 4, "catching_up"},
			{atStopped, 4, "stopped"}, {atRuns, 2 * runsBytes, "runs"}},
		{{int(unsafe.Offsetof(e.offset)), 8, "offset"},
			{int(unsafe.Offsetof(e.instance)), 8, "instance"},
			{int(unsafe.Offsetof(e.client)), 8, "client"},
			{int(unsafe.Offsetof(e.sequence)), 8, "sequence"},
			{int(unsafe.Offsetof(e.time)), 8, "time"},
			{int(unsafe.Offsetof(e.length)), 4, "length"},
			{int(unsafe.Offsetof(e.generation)), 4, "generation"},
			{int(unsafe.Offsetof(e.node)), 4, "node"}, {end, entryBytes - end, "zero"}},
		{{atArrived, 8, "arrived"}, {atSubmitted, 4, "submitted"}, {atAsked, 8, "asked"}},
		{{atAnswered, 8, "answered"}, {atStates, 4 * maxCells, "states"}},
		{{atCellLength, 4, "length"}, {atCellStatus, 4, "status"}, {atCellPosition, 8, "position"}},
	}
	all := tables(t)
	if len(all) != len(want)+1 || unsafe.Sizeof(e) != entryBytes {
		t.Fatalf("%d tables, an entry of %d bytes", len(all), unsafe.Sizeof(e))
	}
	for i, rows := range want {
		if len(rows) != len(all[i]) {
			t.Errorf("table %d has %d rows, want %d", i+1, len(all[i]), len(rows))
			continue
		}
		for k, w := range rows {
			row := [3]string{fmt.Sprint(w.at), fmt.Sprint(w.size), w.name}
			if all[i][k] != row {
				t.Errorf("the page says %v, the code %v", all[i][k], row)
			}
		}
	}
	for i, name := range []string{cellFree: "free", cellAsked: "asked", cellTaken: "taken",
		cellAnswered: "answered"} {
		if row := all[len(want)][i]; row[0] != fmt.Sprint(i) || row[1] != name {
			t.Errorf("the page says %v, the code has state %d %s", row, i, name)
		}
	}
	if trayHeader < atStates+4*maxCells || cellHeader != atCellPosition+8 || atShared >= atNext {
		t.Error("fields overlap")
	}
}

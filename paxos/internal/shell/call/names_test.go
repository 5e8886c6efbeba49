package call

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// tell applies a call of a named caller in a value of its own. It returns the answer, and what the
// state machine got.
func (t *Table) tell(caller, sequence uint64, data string, tag uint64) (a Answer, applied string) {
	h := Head{Caller: caller, Oldest: sequence, Since: t.horizon, Round: 1, Named: true}
	body := AppendTag([]byte(data), tag)
	record := append(le.AppendUint32(nil, uint32(len(body))), body...)
	predicted := t.IsNew(h, record)
	t.Begin(h, t.horizon)
	a = t.Apply(record, func(data []byte) (Status, []byte) {
		applied = t.Name() + ":" + string(data)
		return map[bool]Status{true: Partial, false: Result}[data[0] == 'p'], nil
	})
	if predicted && a.Status == Fenced {
		panic("IsNew has announced a call that is not applied")
	}
	return a, applied
}

func (t *Table) claimAs(caller, sequence uint64, text string, expected uint64) name {
	a, _ := t.tell(caller, sequence, string(rune(recordClaim))+text, expected)
	return parseNameHeader(a.Data)
}

func TestNameFences(t *testing.T) {
	table := &Table{}
	if n := table.claimAs(1, 0, "gate", 0); n != (name{owner: 1}) {
		t.Fatalf("the first claim gets %+v", n)
	}
	if _, applied := table.tell(1, 1, "a", 70); applied != "gate:a" {
		t.Errorf("the state machine gets %q", applied)
	}
	table.tell(1, 2, "part of the next", 71)
	if n := table.claimAs(2, 0, "gate", 0); n.owner != 1 {
		t.Errorf("a claim that does not know the owner gets %+v", n)
	}
	if n := table.claimAs(2, 1, "gate", 1); n != (name{owner: 2, tag: 70, hasTag: true}) {
		t.Errorf("the successor gets %+v", n)
	}
	if a, _ := table.tell(1, 2, "part of the next", 71); a.Status != Partial {
		t.Errorf("a repeated call of the old owner gets %+v", a)
	}
	if n := table.claimAs(3, 0, "gate", 1); n.owner != 2 {
		t.Errorf("the late claim of a dead caller gets %+v", n)
	}
	for id := range uint64(MaxCallers) { // the table forgets all three
		table.ask(Head{Caller: 10 + id, Since: table.horizon}, 0, nil)
	}
	if a, applied := table.tell(1, 3, "b", 71); a.Status != Fenced || applied != "" {
		t.Errorf("the old owner gets %+v, and applies %q", a, applied)
	}
	if _, applied := table.tell(2, 2, "c", 71); applied != "gate:c" {
		t.Errorf("the owner applies %q", applied)
	}
}

func TestNamesAreBoundedAndKept(t *testing.T) {
	table := &Table{}
	for id := range uint64(MaxNames) {
		table.claimAs(1+id, 0, fmt.Sprint(id), 0)
	}
	table.tell(6, 1, "a", 55)
	restored := &Table{}
	saved := table.encode(true)
	if _, err := restored.Restore(bytes.NewReader(saved)); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(restored.encode(true), saved) {
		t.Error("the restored table differs")
	}
	const late = 2 * MaxNames
	if n := restored.claimAs(late, 0, "one more", 0); n.owner != 0 {
		t.Errorf("a name past the limit gets %+v", n)
	}
	if n := restored.claimAs(late+1, 0, "5", 6); n.owner != late+1 || n.tag != 55 {
		t.Errorf("a known name gets %+v", n)
	}
	restored.tell(late+1, 1, string(rune(recordForget)), 0)
	if n := restored.claimAs(late, 1, strings.Repeat("x", MaxName+1), 0); n.owner != 0 {
		t.Errorf("a long name gets %+v", n)
	}
	if n := restored.claimAs(late, 2, "one more", 0); n.owner != late {
		t.Errorf("after another was forgotten a name gets %+v", n)
	}
}

// Checkpoints of library level 10 have these bytes.
func TestStoredNames(t *testing.T) {
	const stored = "streams:\xfb\xff\xff\xff\x01\x00\x00\x00" +
		"\x02\x00\x00\x00\x00\x00\x00\x00\x46\x00\x00\x00\x00\x00\x00\x00\x01\x04gate"
	var s names
	if _, err := s.restore(strings.NewReader(stored)); err != nil {
		t.Fatal(err)
	}
	want := name{text: "gate", owner: 2, tag: 70, hasTag: true}
	if got := s.byOwner[2]; got == nil || *got != want || string(s.append(nil)) != stored {
		t.Errorf("the name is %+v, and is saved as %q", got, s.append(nil))
	}
}

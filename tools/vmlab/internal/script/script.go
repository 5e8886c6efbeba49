// Package script serves only vmlab: it defines the steps that the guest runs, and the events that
// the guest reports on the serial console.
package script

import (
	"encoding/json"
	"strconv"
	"strings"
)

// File is the path of the script in the guest.
const File = "/script.json"

// Disk is where a guest that has a disk mounts it.
const Disk = "/disk"

// FirstArgument is the kernel parameter with the number of the guest's first step, so that a new
// virtual machine can resume where a broken one stopped.
const FirstArgument = "vmlab.first="

// First returns that number, or 0.
func First(commandLine string) int {
	for word := range strings.FieldsSeq(commandLine) {
		if text, ok := strings.CutPrefix(word, FirstArgument); ok {
			n, _ := strconv.Atoi(text)
			return max(0, n)
		}
	}
	return 0
}

// Script is what a guest does before it turns itself off.
type Script struct {
	Modules []string `json:"modules"` // files to load
	NICs    []NIC    `json:"nics"`
	Disk    bool     `json:"disk"` // /dev/vda has an ext4
	Steps   []Step   `json:"steps"`
}

// NIC is an interface that the guest finds by its MAC and renames.
type NIC struct {
	MAC  string `json:"mac"`
	Name string `json:"name"`
}

// Step is one step of a script.
type Step struct {
	Name  string `json:"name"`
	Title string `json:"title"`
	// the last command is the step itself; the others run in the background
	Commands [][]string `json:"commands"`
	Env      []string   `json:"env,omitempty"`
	TimeoutS int        `json:"timeout_s"`
	Taps     bool       `json:"taps,omitempty"` // it needs the NICs on taps
	IGB      bool       `json:"igb,omitempty"`  // it runs in the guest with igb NICs
	Package  string     `json:"-"`              // whose tests it needs as a program
	MaySkip  bool       `json:"-"`              // some of its tests may be skipped
	Since    string     `json:"-"`              // the first stock kernel that can do it; "": any
	// the folders of further programs that it needs in /bin, by their names
	Programs map[string]string `json:"-"`
	// a file that the step writes; the End event carries it
	Show string `json:"show,omitempty"`
}

// Events of a guest.
const (
	Up    = "up"    // the script begins
	Begin = "begin" // a step begins
	End   = "end"   // a step has ended
	Down  = "down"  // the guest turns itself off
)

// Event is a line that the guest writes about itself. All other lines are output of the current
// step.
type Event struct {
	Event string `json:"event"`
	Step  string `json:"step,omitempty"`
	// of Up: the kernel; of an End: what went wrong, "" if nothing
	Text   string  `json:"text,omitempty"`
	TookS  float64 `json:"took_s,omitempty"`
	Shown  string  `json:"shown,omitempty"` // of an End: the content of Show
	Status int     `json:"status"`          // of an End: the exit status; -1 if there is none
}

// mark begins the line of an event.
const mark = "\x02vmlab "

// Line returns the event as a line.
func (e Event) Line() string {
	text, err := json.Marshal(e)
	if err != nil {
		panic(err) // strings and numbers always marshal
	}
	return mark + string(text) + "\n"
}

// Parse reads an event from a line of the console. The kernel may have written text before the
// mark.
func Parse(line string) (e Event, ok bool) {
	_, text, found := strings.Cut(line, mark)
	return e, found && json.Unmarshal([]byte(text), &e) == nil
}

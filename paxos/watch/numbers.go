package watch

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// A status has some two hundred metrics, and each part of the protocol adds some. So their names
// follow from the fields of control.Status, and a new metric needs no line here:
//
//	acceptors[].counters.BelowLow  →  acceptor_below_low_total{node="1"}
//	loop.LongestGapNs              →  loop_longest_gap_seconds

// number is one metric sample of a status.
type number struct {
	name   string
	path   string // in the JSON of the status
	labels labels
	value  float64
	counts bool // a counter, not a gauge
}

// labels are names and values in turn.
type labels []string

// with returns the labels and another one. It leaves l as it is.
func (l labels) with(name, value string) labels { return append(l[:len(l):len(l)], name, value) }

func (l labels) split() (names, values []string) {
	for pair := range slices.Chunk(l, 2) {
		names, values = append(names, pair[0]), append(values, pair[1])
	}
	return names, values
}

var (
	// counts overrides the default: a plain uint64 is a counter, and any other number a gauge.
	counts = map[string]bool{
		"Usage.CPUNs": true, "Usage.Voluntary": true, "Usage.Involuntary": true,
		"LoopStats.BusyNs": true, "LoopStats.InspectedNs": true, "Health.AwayS": true,
		"Stats.Waiting": false, "LearnerStatus.Delivered": false,
		"EventsStatus.Oldest": false, "EventsStatus.Next": false, "EventsStatus.MaxLag": false,
	}

	// skipped has the fields that are no numbers, and those that another field has in a better
	// form.
	skipped = map[string]bool{
		"Status.PID": true, "Status.Group": true, "Status.Incarnation": true, "Usage.PID": true,
		"LearnerStatus.Hash": true, "Info.Queue": true,
		"PortStatus.Rings":       true,                                 // of one moment only
		"Counters.Dropped":       true,                                 // Status.Dropped
		"Status.Quiet":           true,                                 // Usage
		"Status.Application":     true,                                 // see application
		"DiskStatus.Damages":     true,                                 // DamagesFound
		"ProposerStatus.Changes": true,                                 // Causes
		"ProposerStatus.Took":    true, "ProposerStatus.TookSum": true, // see timeToChosen
		"Status.Effects": true, "ClusterHealth.Members": true, "ClusterHealth.Causes": true,
		"ClusterHealth.Leader": true,
		"AcceptorStatus.Why":   true, "MembersStatus.Change": true, // Votes and Changing
	}

	// errorTexts lists the error strings that are exported as gauges: 1 if not empty.
	errorTexts = map[string]bool{"full": true, "failed": true}

	// keyed names the counters in a map, and the label for its keys.
	keyed = map[string]struct{ name, label string }{
		"Status.Dropped":        {"dropped", "reason"},
		"ProposerStatus.Causes": {"leadership_changes", "cause"},
	}
)

// numbers returns all metrics of a status.
func numbers(s *control.Status, common labels) []number {
	whole := *s
	whole.Dropped = withZeros(s.Dropped, paxos.DropNone+1, wire.NumDrops)
	whole.Callers = map[string]int{}
	for _, line := range s.Keys {
		whole.Callers[line] = s.Callers[line]
	}
	whole.Proposers = slices.Clone(s.Proposers)
	for i := range whole.Proposers {
		p := &whole.Proposers[i]
		p.Causes = withZeros(p.Causes, outbox.CauseNone+1, outbox.AllCauses)
	}
	w := walk{}
	w.fields(reflect.ValueOf(whole), number{labels: common})
	return append(w.all, application(s, common)...)
}

// application returns the application's metrics. Characters that Prometheus does not allow in a
// name become underscores.
func application(s *control.Status, common labels) (all []number) {
	for _, name := range slices.Sorted(maps.Keys(s.Application)) {
		all = append(all, number{path: "application." + name, labels: common,
			name: "application_" + strings.Map(func(r rune) rune {
				if r < utf8.RuneSelf && (unicode.IsLetter(r) || unicode.IsDigit(r)) {
					return r
				}
				return '_'
			}, name),
			value: s.Application[name], counts: strings.HasSuffix(name, "_total")})
	}
	return all
}

// withZeros adds the counts that a status leaves out because they are 0. Without them Prometheus
// would not see the first one as an increase.
func withZeros[T interface {
	~uint8
	fmt.Stringer
}](known map[string]uint64, first, end T) map[string]uint64 {
	all := map[string]uint64{}
	for name := first; name < end; name++ {
		all[name.String()] = 0
	}
	maps.Copy(all, known)
	return all
}

type walk struct{ all []number }

// fields visits the fields of a struct. Counters and embedded structs add nothing to a name.
func (w *walk) fields(v reflect.Value, at number) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		key := v.Type().Name() + "." + f.Name
		if !f.IsExported() || f.Tag.Get("json") == "-" || skipped[key] || isID(f) {
			continue
		}
		one := at
		if !f.Anonymous {
			tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			name := cmp.Or(tag, f.Name)
			one.path = strings.TrimPrefix(at.path+"."+name, ".")
			if name != "counters" {
				one.name = join(at.name, cmp.Or(keyed[key].name, snake(name)))
			}
		}
		one.counts = f.Type == reflect.TypeFor[uint64]()
		if said, ok := counts[key]; ok {
			one.counts = said
		}
		w.visit(v.Field(i), one, keyed[key].label)
	}
}

// visit adds a number or those below it. label is that for the keys of a map.
func (w *walk) visit(v reflect.Value, at number, label string) {
	float := reflect.TypeFor[float64]()
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			w.visit(v.Elem(), at, label)
		}
	case reflect.Struct:
		w.fields(v, at)
	case reflect.Slice:
		w.list(v, at)
	case reflect.Map:
		at.counts = v.Type().Elem().Kind() != reflect.Int
		for _, k := range v.MapKeys() {
			one := at
			one.labels = at.labels.with(cmp.Or(label, "key"), fmt.Sprint(k))
			w.visit(v.MapIndex(k), one, "")
		}
	case reflect.Array: // dataplane.Lengths
		at.counts = true
		for i, bound := range []string{"0.1ms", "1ms", "10ms", "100ms"} {
			one := at
			one.labels = at.labels.with("at_least", bound)
			w.visit(v.Index(i), one, "")
		}
	case reflect.Bool:
		w.add(at, map[bool]float64{true: 1}[v.Bool()])
	case reflect.String:
		if errorTexts[at.path[strings.LastIndexByte(at.path, '.')+1:]] {
			w.add(at, map[bool]float64{true: 1}[v.Len() > 0])
		}
	default:
		if v.CanConvert(float) {
			w.add(at, v.Convert(float).Float())
		}
	}
}

// list visits the structs of a list. For other lists it exports the length.
func (w *walk) list(v reflect.Value, at number) {
	if v.Type().Elem().Kind() != reflect.Struct {
		w.add(at, float64(v.Len()))
		return
	}
	at.name, at.path = strings.TrimSuffix(at.name, "s"), at.path+"[]"
	for i := range v.Len() {
		one := at
		one.labels = identify(v.Index(i), i, at)
		w.fields(v.Index(i), one)
	}
}

// add adds a number in Prometheus' base units.
func (w *walk) add(n number, value float64) {
	n.value = value
	if name, ok := strings.CutSuffix(n.name, "_ns"); ok {
		n.name, n.value = name+"_seconds", value/1e9
	} else if name, ok := strings.CutSuffix(n.name, "_s"); ok {
		n.name = name + "_seconds"
	}
	if n.counts {
		n.name += "_total"
	}
	w.all = append(w.all, n)
}

// isID reports whether a field is the node that the other fields are about.
func isID(f reflect.StructField) bool {
	return f.Type == reflect.TypeFor[paxos.NodeID]() && (f.Name == "ID" || f.Name == "Node")
}

// identify returns the labels of an element of a list: by its node, else by its place.
func identify(v reflect.Value, i int, at number) labels {
	for _, f := range reflect.VisibleFields(v.Type()) {
		if !isID(f) {
			continue
		}
		label := "node"
		if f.Name == "Node" {
			label = "peer"
		} else if slices.Contains(at.labels, label) { // another node's list of acceptors
			label = at.name[strings.LastIndexByte(at.name, '_')+1:]
		}
		return at.labels.with(label, fmt.Sprint(v.FieldByIndex(f.Index)))
	}
	l := at.labels.with(at.name, strconv.Itoa(i))
	if port, ok := v.Interface().(control.PortStatus); ok {
		l = l.with("interface", port.Interface).with("queue", strconv.Itoa(port.Queue))
	}
	return l
}

// join joins two parts of a name. It does not repeat the last word of the first.
func join(first, second string) string {
	switch {
	case first == "":
		return second
	case first == second, strings.HasSuffix(first, "_"+second):
		return first
	}
	return first + "_" + second
}

// snake returns a name in camel case with underscores: GCCycles becomes gc_cycles.
func snake(name string) string {
	var b strings.Builder
	letters := []rune(name)
	for i, r := range letters {
		if i > 0 && unicode.IsUpper(r) && (unicode.IsLower(letters[i-1]) ||
			i+1 < len(letters) && unicode.IsLower(letters[i+1])) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

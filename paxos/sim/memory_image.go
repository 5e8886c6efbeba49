package sim

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"unsafe"

	"wirepaxos/dataplane/simwire"
)

// image is a snapshot of the memory of a simulated process: a copy of each object that some roots
// lead to. restore writes the copies back in place, so all pointers stay valid, also those in
// closures. The image misses what only a closure or a channel holds.
//
// All of the simulator's use of unsafe is here. It only lifts reflect's ban on unexported fields,
// and views typed memory as bytes to compare it. Writes are typed, as the garbage collector needs.
type image struct {
	seen  map[region]bool
	parts []copied
	maps  []copied
}

// region is some values of one type in a row.
type region struct {
	at     unsafe.Pointer
	length int
	of     reflect.Type
}

// copied is a slice or a map, and a shallow copy of it.
type copied struct{ live, saved reflect.Value }

// outside are the types that are not in the memory of a process.
var outside = []reflect.Type{reflect.TypeFor[world](), reflect.TypeFor[machine](),
	reflect.TypeFor[server](), reflect.TypeFor[addressedPort](), reflect.TypeFor[simwire.Port]()}

// newImage copies all that some pointers lead to.
func newImage(roots ...any) *image {
	m := &image{seen: map[region]bool{}}
	for _, root := range roots {
		m.follow(reflect.ValueOf(root))
	}
	return m
}

// follow saves what a value refers to.
func (m *image) follow(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		m.save(region{v.UnsafePointer(), 1, v.Type().Elem()})
	case reflect.Slice:
		m.save(region{v.UnsafePointer(), v.Len(), v.Type().Elem()})
	case reflect.Map:
		m.saveMap(v)
	case reflect.Interface:
		m.follow(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			m.follow(v.Field(i))
		}
	case reflect.Array:
		m.followEach(v)
	}
}

func (m *image) followEach(list reflect.Value) {
	if list.Type().Elem().Kind() <= reflect.Complex128 { // numbers refer to nothing
		return
	}
	for i := range list.Len() {
		m.follow(list.Index(i))
	}
}

func (m *image) save(r region) {
	isCipher := strings.HasPrefix(r.of.PkgPath(), "crypto/") // it keeps nothing between two calls
	if r.at == nil || m.seen[r] || isCipher || slices.Contains(outside, r.of) {
		return
	}
	m.seen[r] = true
	live := reflect.SliceAt(r.of, r.at, r.length)
	saved := reflect.MakeSlice(live.Type(), r.length, r.length)
	reflect.Copy(saved, live)
	m.parts = append(m.parts, copied{live, saved})
	m.followEach(live)
}

func (m *image) saveMap(v reflect.Value) {
	r := region{at: v.UnsafePointer(), of: v.Type()}
	if r.at == nil || m.seen[r] {
		return
	}
	m.seen[r] = true
	live := reflect.NewAt(r.of, unsafe.Pointer(new(r.at))).Elem() // a map is one pointer
	saved := reflect.MakeMap(r.of)
	for key, value := range live.Seq2() {
		saved.SetMapIndex(key, value)
		m.follow(key)
		m.follow(value)
	}
	m.maps = append(m.maps, copied{live, saved})
}

// restore writes only what has changed, since other runs may be reading a constant.
func (m *image) restore() {
	for _, p := range m.parts {
		if !bytes.Equal(bytesOf(p.live), bytesOf(p.saved)) {
			reflect.Copy(p.live, p.saved)
		}
	}
	for _, p := range m.maps {
		if reflect.DeepEqual(p.live.Interface(), p.saved.Interface()) {
			continue
		}
		p.live.Clear()
		for key, value := range p.saved.Seq2() {
			p.live.SetMapIndex(key, value)
		}
	}
}

func bytesOf(slice reflect.Value) []byte {
	return unsafe.Slice((*byte)(slice.UnsafePointer()), slice.Len()*int(slice.Type().Elem().Size()))
}

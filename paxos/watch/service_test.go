package watch

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"wirepaxos/paxos/control"
)

func TestServiceThroughItsLife(t *testing.T) {
	s, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	expect := func(when, health, ready string) {
		for path, want := range map[string]string{healthPath: health, readyPath: ready} {
			w := httptest.NewRecorder()
			s.server.Handler.ServeHTTP(w, httptest.NewRequest("GET", path, nil))
			got := fmt.Sprint(w.Code, " ", w.Body)
			if !strings.HasPrefix(got, want) {
				t.Errorf("%s, %s says %q, want %q", when, path, got, want)
			}
		}
	}
	attach := func(err error, loops ...*control.Status) {
		s.Attach(func() ([]*control.Status, error) { return loops, err })
	}
	expect("at the start", "200 ok", "503 starting")
	attach(nil, &control.Status{Group: 1}, &control.Status{Group: 2, Unready: []string{"behind"}})
	expect("with a group behind", "200 ok", "503 group 2: behind")
	attach(errors.New("the loop hangs"))
	expect("with a loop that hangs", "503 the loop hangs", "503 the loop hangs")
	attach(nil, &control.Status{Group: 1})
	expect("when all is well", "200 ok", "200 ok")
	s.Stopping()
	expect("at the end", "200 ok", "503 stopping")
}

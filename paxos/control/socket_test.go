package control

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// The control socket serves several at once, refuses unknown requests, and replaces the socket of a
// dead process but not that of a living one.
func TestControl(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	answers := map[string]Answer{
		"number": NoWords(func() (any, error) { return 7, nil }),
		"fault":  NoWords(func() (any, error) { return nil, errors.New("it broke") }),
		"words":  func(words []string) (any, error) { return len(words), nil },
		"slow": NoWords(func() (any, error) {
			time.Sleep(50 * time.Millisecond)
			return "done", nil
		}),
	}
	c, err := Listen(path, answers)
	if err != nil {
		t.Fatal(err)
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("the socket: %v, %v", st.Mode(), err)
	}
	var asking sync.WaitGroup
	for range 20 {
		asking.Go(func() {
			var text string
			var number int
			if err := Ask(path, "slow", &text); err != nil || text != "done" {
				t.Errorf("slow: %q, %v", text, err)
			}
			if err := Ask(path, "number", &number); err != nil || number != 7 {
				t.Errorf("number: %d, %v", number, err)
			}
		})
	}
	asking.Wait()
	var words int
	if err := Ask(path, " words  one two ", &words); err != nil || words != 2 {
		t.Errorf("words: %d, %v", words, err)
	}
	for request, want := range map[string]string{
		"nonsense 1": `unknown request "nonsense": choose from fault, number, slow, words`,
		"fault":      "it broke", "": `unknown request ""`,
		"number 7": `takes no arguments, and got "7"`,
	} {
		if err := Ask(path, request, new(int)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", request, err)
		}
	}
	_, err = Listen(path, answers)
	if err == nil || !strings.Contains(err.Error(), "another process answers there") {
		t.Errorf("a second socket at one path: %v", err)
	}
	c.Close()
	if _, err := os.Stat(path); err == nil {
		t.Error("the socket stays after Close")
	}
	stale(t, path)
	c, err = Listen(path, answers)
	if err != nil {
		t.Fatalf("in place of a stale socket: %v", err)
	}
	c.Close()
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	} else if _, err := Listen(path, answers); err == nil {
		t.Error("it took the place of a file that is no socket")
	}
	if err := Ask(filepath.Join(t.TempDir(), "none"), "number", new(int)); err == nil ||
		!strings.Contains(err.Error(), "is the process running?") {
		t.Errorf("nobody there: %v", err)
	}
}

// stale leaves a socket behind, as a killed process does.
func stale(t *testing.T, path string) {
	t.Helper()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	l.SetUnlinkOnClose(false)
	l.Close()
	if _, err := os.Stat(path); err != nil {
		t.Fatal(err)
	}
}

// A line that is too long gets its error before it ends.
func TestEndlessRequest(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	c, err := Listen(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(make([]byte, maxRequest)); err != nil {
		t.Fatal(err)
	}
	if answer, _ := io.ReadAll(conn); !strings.Contains(string(answer), "may have 1048576 bytes") {
		t.Errorf("got %q", answer)
	}
}

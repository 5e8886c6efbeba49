package server

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
)

// pieces returns some bytes at each Read.
type pieces struct {
	data []byte
	size func() int
}

func (p *pieces) Read(b []byte) (int, error) {
	if len(p.data) == 0 {
		return 0, io.EOF
	}
	n := copy(b[:min(len(b), p.size())], p.data)
	p.data = p.data[n:]
	return n, nil
}

// readAll returns the commands in data, and the error that ends them.
func readAll(data []byte, size func() int) (commands []string) {
	in := input{from: &pieces{data, size}, authenticated: true}
	for {
		args, err := in.next()
		switch {
		case err == errTooLarge:
			commands = append(commands, "too large")
		case err != nil:
			return append(commands, err.Error())
		case args != nil:
			commands = append(commands, fmt.Sprintf("%q", args))
		case in.fill() != nil:
			return commands
		}
	}
}

func TestInput(t *testing.T) {
	const protocol = "ERR Protocol error: "
	for _, c := range []struct{ data, want string }{
		{"*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$2\r\n\r\n\r\n", `["PING"] ["GET" "\r\n"]`},
		{"*0\r\n*-1\r\nPING\r\n", `["PING"]`},
		{"\r\n\nSET a 'b c'\n", `["SET" "a" "b c"]`},
		{"$5 x\r\nPING\r\n", `["$5" "x"] ["PING"]`},
		{"SET \"a\r\n", protocol + "unbalanced quotes in request"},
		{"*1\r\nPING\r\n", protocol + "expected '$', got 'P'"},
		{`"" 'a\'\n\x'  b` + "\n", `["" "a'\nx" "b"]`},
		{"'a'b\n", protocol + "unbalanced quotes in request"},
		{"a'b'\n", protocol + "unbalanced quotes in request"},
		{"*1\r\n$1\r\nab\r\n", protocol + "invalid bulk length"},
		{"*" + strings.Repeat("0", 32) + "1\r\n", protocol + "invalid multibulk length"},
		{"*x\r\n", protocol + "invalid multibulk length"},
		{"*1\r\n$x\r\n", protocol + "invalid bulk length"},
		{"*1\r\n$-2\r\n", protocol + "invalid bulk length"},
		{"*1\r\n$9223372036854775807\r\n", protocol + "invalid bulk length: a command may have " +
			"1048576 arguments and 66060288 bytes"},
		{"*2147483648\r\n", protocol + "invalid multibulk length: a command may have 1048576 " +
			"arguments and 66060288 bytes"},
		{strings.Repeat("x", maxLine+1), protocol + "too big inline request"},
		{"*" + strings.Repeat("1", maxLine), protocol + "too big multibulk count string"},
	} {
		for _, limit := range []int{1, 7, 1 << 20} {
			got := strings.Join(readAll([]byte(c.data), func() int { return limit }), " ")
			if got != c.want {
				t.Errorf("%.60q, %d bytes at a time: got %s, want %s", c.data, limit, got, c.want)
			}
		}
	}
}

// A command that is too large is dropped as it comes, and the next one is read.
func TestInputDrops(t *testing.T) {
	many := fmt.Sprintf("*%d\r\n%s", maxArgs+1, strings.Repeat("$1\r\n*\r\n", maxArgs+1))
	long := fmt.Sprintf("*3\r\n$1\r\na\r\n$%d\r\n%s\r\n$1\r\nb\r\n", maxFrame,
		make([]byte, maxFrame))
	for _, frame := range []string{many, long} {
		data := []byte("PING\r\n" + frame + "ECHO x\r\n")
		for _, limit := range []int{1001, 1 << 20} {
			got := fmt.Sprint(readAll(data, func() int { return limit }))
			if want := `[["PING"] too large ["ECHO" "x"]]`; got != want {
				t.Errorf("%.20q, %d bytes at a time: got %.200s, want %s", frame, limit, got, want)
			}
		}
		in := input{from: strings.NewReader(frame), authenticated: true}
		for in.fill() == nil {
			if _, _ = in.next(); len(in.buffer) > 2*maxBurst {
				t.Fatalf("%.20q takes %d bytes", frame, len(in.buffer))
			}
		}
	}
}

// A client gets memory for what it has sent, not for what it says will come.
func TestInputMemory(t *testing.T) {
	in := input{from: strings.NewReader("*2\r\n$60000000\r\nx"), authenticated: true}
	for in.fill() == nil {
		if args, err := in.next(); args != nil || err != nil {
			t.Fatal(args, err)
		}
	}
	if len(in.buffer) > defaultBuffer {
		t.Errorf("a length of 60 MB got %d bytes", len(in.buffer))
	}
	large := append([]byte("*1\r\n$1000000\r\n"), make([]byte, 1_000_002)...)
	copy(large[len(large)-2:], "\r\n")
	in = input{from: io.MultiReader(bytes.NewReader(large), strings.NewReader("PING\r\n")),
		authenticated: true}
	for commands := 0; commands < 2; {
		args, err := in.next()
		switch {
		case err != nil:
			t.Fatal(err)
		case args != nil:
			commands++
		case in.fill() != nil:
			t.Fatal("a command is missing")
		}
	}
	if len(in.buffer) > maxBurst {
		t.Errorf("after a large command %d bytes stay", len(in.buffer))
	}
}

// No input causes a panic, and how it is split into reads does not change the commands.
func FuzzInput(f *testing.F) {
	f.Add([]byte("*2\r\n$3\r\nGET\r\n$1\r\na\r\nSET a 'b'\r\n"), uint64(1))
	f.Add([]byte("*1\r\n$-2\r\n\r\n"), uint64(2))
	f.Add([]byte("$5 hello\r\n*-1\r\n*0\r\n"), uint64(3))
	f.Fuzz(func(t *testing.T, data []byte, seed uint64) {
		random := rand.New(rand.NewPCG(seed, 0))
		whole := readAll(data, func() int { return len(data) })
		cut := readAll(data, func() int { return 1 + random.IntN(9) })
		if fmt.Sprint(whole) != fmt.Sprint(cut) {
			t.Errorf("%q: %v whole, %v in pieces", data, whole, cut)
		}
	})
}

// A frame with one byte changed, added or missing is parsed alike in one pass and when resumed.
func TestInputResumes(t *testing.T) {
	const frame = "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$10\r\n01234\r\n789\r\n"
	all := []string{"*17\r\n" + strings.Repeat("$1\r\na\r\n", 17), "*1\r\n$000001\r\na\r\n"}
	for i := range len(frame) {
		for _, other := range strings.Split(",0,9,/,:,-,+,*,$,\r,\n,x", ",") {
			all = append(all, frame[:i]+other+frame[i:], frame[:i]+other+frame[i+1:])
		}
	}
	for _, text := range all {
		data := []byte(frame + text + frame)
		whole := readAll(data, func() int { return len(data) })
		if cut := readAll(data, func() int { return 1 }); fmt.Sprint(whole) != fmt.Sprint(cut) {
			t.Errorf("%q: %v whole, %v in pieces", text, whole, cut)
		}
	}
}

package main

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"testing/iotest"
	"time"
)

// submitted returns the values of one submission, as a front end reads them.
func submitted(t *testing.T, l *load, now int64, through func(io.Reader) io.Reader) (all [][]byte) {
	t.Helper()
	var wire bytes.Buffer
	if err := l.submit(&wire, now); err != nil {
		t.Fatal(err)
	}
	readValues(through(&wire), func(values [][]byte) { all = append(all, values...) })
	return all
}

// A value counts once, in the warm-up or in the measurement. Duplicate, unexpected and missing
// replies are reported.
func TestLoadCounts(t *testing.T) {
	l := newLoad(loadConfig{Outstanding: 4, Size: 16, Warmup: 100, Duration: 100}, 0)
	warm := submitted(t, l, 0, iotest.OneByteReader)
	if len(warm) != 4 || len(submitted(t, l, 0, iotest.OneByteReader)) != 0 {
		t.Fatalf("%d values are due, then more", len(warm))
	}
	for _, v := range warm[:3] {
		l.answered(v, 100)
	}
	again := submitted(t, l, 100, iotest.OneByteReader)
	for _, v := range [][]byte{warm[0], again[0], again[0], again[1], warm[3], {0: 9, 7: 0}} {
		l.answered(v, 150)
	}
	run, err := l.result()
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"1 values were not answered",
		"3 values were answered that were not outstanding"}; run.Values != 2 ||
		l.account.Warmup != 4 || run.LatencyUs.Max != 0.05 || !slices.Equal(run.Problems, want) {
		t.Errorf("%+v, %d in the warm-up", run, l.account.Warmup)
	}
}

// An open loop submits only what is due, and counts from that time.
func TestOpenLoad(t *testing.T) {
	l := newLoad(loadConfig{Outstanding: 1, Size: 16, Rate: 1, Duration: time.Hour}, 1000)
	early := submitted(t, l, 999, iotest.HalfReader)
	l.answered(submitted(t, l, 1500, iotest.HalfReader)[0], 2000)
	if run, err := l.result(); err != nil || len(early) > 0 || run.LatencyUs.Max != 1 {
		t.Errorf("%d values too early, and %+v, %v", len(early), run, err)
	}
}

// Values cross writes and slabs whole, and a later read changes none that a library keeps.
func TestFrontKeepsValuesWhole(t *testing.T) {
	for _, size := range []int{minSize, 1000, maxSize} {
		l := newLoad(loadConfig{Outstanding: min(maxOutstanding, 3*slabBytes/size), Size: size}, 0)
		values := submitted(t, l, 0, iotest.HalfReader)
		each := lengthBytes + size
		for i, v := range values {
			l.answered(v, 1)
			if sent := l.out[i*each%len(l.out):][:each]; !bytes.Equal(v[nameBytes:],
				sent[lengthBytes+nameBytes:]) {
				t.Fatalf("%d bytes: value %d has changed", size, i)
			}
		}
		if int(l.account.Values()) != l.Outstanding || l.strays != 0 {
			t.Errorf("%d bytes: %d of %d values, %d strays", size, l.account.Values(),
				l.Outstanding, l.strays)
		}
	}
	readValues(bytes.NewReader(make([]byte, 64)), func([][]byte) { t.Error("an empty value") })
}

// The load ends with the last answer, and a front end answers none but the client's entries.
func TestLoadThroughFront(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	f := &front{}
	go f.serve(listener, func(values [][]byte) {
		f.applied(len(values)+1, func(i int) []byte { return append(values, nil)[i] })
	})
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil || conn.SetDeadline(time.Now().Add(testBound)) != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	l := newLoad(loadConfig{Outstanding: 64, Size: 5000}, 0)
	if err := l.run(conn); err != nil { // its measurement is over, and has no value yet
		t.Fatal(err)
	}
	if run, err := l.result(); err != nil || len(run.Problems) > 0 {
		t.Errorf("%+v, %v", run, err)
	}
}

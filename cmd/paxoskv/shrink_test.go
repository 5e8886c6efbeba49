package main

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"wirepaxos/internal/tier"
)

// diskOf returns the megabytes that the files below a directory take.
func diskOf(dir string) (mb int) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil {
			mb += int(info.Sys().(*syscall.Stat_t).Blocks >> 11)
		}
		return nil
	})
	return mb
}

// Nine keys of ten are deleted. The replica's memory and its checkpoint shrink without any further
// write, and the survivors are there after a restart.
func TestLongDeletedDataGivesSpaceBack(t *testing.T) {
	tier.Long(t)
	port, state := freePorts(t), t.TempDir()
	l := startThree(t, port, state)
	address, dir := fmt.Sprint("127.0.0.1:", port), filepath.Join(state, "replica1")
	forKeys := func(lua string) {
		for first := 0; first < 150_000; first += 5000 {
			insist(t, address,
				fmt.Sprintf(`EVAL "for i = %d, %d do %s end" 0`, first, first+4999, lua))
		}
	}
	resident := func() int {
		info := insist(t, address, "INFO memory")
		n, err := strconv.Atoi(regexp.MustCompile(`_rss:(\d+)`).FindStringSubmatch(info)[1])
		must(t, err)
		return n >> 20
	}
	checkpoint := func() (mb int) {
		files, _ := filepath.Glob(filepath.Join(dir, "*.checkpoint"))
		for _, file := range files {
			mb += diskOf(file)
		}
		return mb
	}
	forKeys("redis.call('set', i, string.rep('v', 500))")
	await(t, "a checkpoint of all keys", func() bool {
		for range 100 {
			insist(t, address, fmt.Sprintf("SET filler %060000d", 0))
		}
		return checkpoint() > 70
	})
	l.end() // the next processes know that size only from the checkpoint
	l = startThree(t, port, state)
	insist(t, address, "DBSIZE")
	full := resident()
	forKeys("if i % 10 > 0 then redis.call('del', i) end")
	await(t, "a smaller checkpoint", func() bool { return checkpoint() < 20 })
	await(t, "the return of memory", func() bool { return resident() < full-35 })
	t.Logf("resident: %d MB, and %d MB when it was full", resident(), full)
	l.end()
	l = startThree(t, port, state)
	defer l.end()
	if keys := insist(t, address, "DBSIZE"); keys != ":15001" {
		t.Errorf("DBSIZE is %q", keys)
	}
}

package kvclients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// application adds jobs to a queue at one replica, and works on them. In the middle of a job it
// calls interrupt, which kills the replica and returns when that is back. It adds jobs meanwhile,
// and 20 more afterwards. It returns how many were accepted, once its library says that each of
// them is done.
type application func(t *testing.T, address string, interrupt func()) (accepted int)

// Queues that need streams or MEMORY USAGE lose no job when their replica is killed.
func TestLongQueues(t *testing.T) {
	tier.Long(t)
	s := startStore(t)
	for i, a := range []struct {
		name string
		run  application
	}{{"BullMQ", runBullMQ}, {"RQ", runRQ}, {"asynq", runAsynq}} {
		t.Run(a.name, func(t *testing.T) {
			s := *s
			s.t = t
			r, killed := s.replicas()[i], false
			accepted := a.run(t, r.Addr, func() {
				s.kill(r.ID)
				stalltest.Await(s.t, "the replica is back", func() bool {
					_, err := once(t.Context(), r.Addr, "INCR restarts")
					return err == nil
				})
				killed = true
			})
			if !killed || accepted < 20 {
				t.Errorf("%d jobs were accepted; the replica was killed: %v", accepted, killed)
			}
			t.Logf("all %d accepted jobs are done", accepted)
		})
	}
}

func runBullMQ(t *testing.T, address string, interrupt func()) int {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/queues")); err != nil {
		t.Fatal(err)
	}
	need(t, dir, "node 20 and npm", []string{"npm", "ci", "--ignore-scripts", "--no-audit",
		"--omit=optional", "--engine-strict", "--prefer-offline", "--no-update-notifier"})
	return runProgram(t, interrupt, "node", dir+"/bullmq.js", address)
}

func runRQ(t *testing.T, address string, interrupt func()) int {
	const check = "import rq.results"
	python := need(t, ".", "python3-rq 1.12 or later", []string{"python3", "-c", check},
		[]string{"/usr/bin/python3", "-c", check})
	return runProgram(t, interrupt, python, "testdata/queues/rq_jobs.py", address)
}

// runProgram runs an application that says "busy" to be interrupted, and goes on at the end of its
// input. Its last line is "done N".
func runProgram(t *testing.T, interrupt func(), args ...string) (accepted int) {
	cmd := exec.Command(args[0], args[1:]...)
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p, busy := systemtest.Start(t, cmd), false
	for line, ok := p.Line(); ok; line, ok = p.Line() {
		if line == "busy" && !busy { // the job may run twice
			busy = true
			interrupt()
			input.Close()
		}
		_, _ = fmt.Sscanf(line, "done %d", &accepted)
	}
	if err := p.Wait(); err != nil {
		t.Fatal(err)
	}
	return accepted
}

func runAsynq(t *testing.T, address string, interrupt func()) int {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	redis := asynq.RedisClientOpt{Addr: address}
	busy, back := make(chan struct{}, 1), make(chan struct{})
	// One job at a time: asynq takes minutes to find one whose reply was lost.
	server := asynq.NewServer(redis, asynq.Config{Concurrency: 1, LogLevel: asynq.FatalLevel,
		TaskCheckInterval: 50 * time.Millisecond})
	err := server.Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		if string(task.Payload()) == "10" {
			select {
			case busy <- struct{}{}:
			default: // it runs once more
			}
			select {
			case <-back:
			case <-ctx.Done():
			}
		}
		return nil
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Shutdown()
	defer cancel()
	added := make(chan []string, 1)
	go func() { added <- addTasks(ctx, asynq.NewClient(redis), back) }()
	select {
	case <-busy:
	case <-ctx.Done():
		t.Fatal("no job runs in time")
	}
	interrupt()
	close(back)
	ids := <-added
	inspect(ctx, t, asynq.NewInspector(redis), ids)
	return len(ids)
}

// addTasks returns the ids of the tasks that were accepted.
func addTasks(ctx context.Context, client *asynq.Client, back chan struct{}) (ids []string) {
	defer client.Close()
	for n, afterwards := 0, 0; afterwards < 20 && ctx.Err() == nil; {
		isBack := false
		select {
		case <-back:
			isBack = true
		case <-time.After(10 * time.Millisecond):
		}
		if n >= 200 && !isBack {
			continue
		}
		task := asynq.NewTask("count", []byte(strconv.Itoa(n)), asynq.Retention(time.Hour))
		if info, err := client.Enqueue(task); err == nil {
			ids, n = append(ids, info.ID), n+1
			if isBack {
				afterwards++
			}
		}
	}
	return ids
}

// inspect waits until all tasks are completed, and checks the statistics of their queue.
func inspect(ctx context.Context, t *testing.T, inspector *asynq.Inspector, ids []string) {
	defer inspector.Close()
	for _, id := range ids {
		for ; ; time.Sleep(20 * time.Millisecond) {
			task, err := inspector.GetTaskInfo("default", id)
			if err == nil && task.State == asynq.TaskStateCompleted {
				break
			} else if ctx.Err() != nil {
				t.Fatalf("a task is not done in time: %+v, %v", task, err)
			}
		}
	}
	queue, err := inspector.GetQueueInfo("default")
	if err != nil || queue.Completed < len(ids) || queue.MemoryUsage < int64(100*len(ids)) {
		t.Errorf("after %d tasks: %+v, %v", len(ids), queue, err)
	}
}

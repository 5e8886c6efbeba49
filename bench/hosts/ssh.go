package hosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"wirepaxos/internal/version"
	"wirepaxos/paxos/child"
)

// sshOptions keep ssh from asking questions, since several run at once and none has the terminal.
// With them ssh refuses a host whose key it does not know.
var sshOptions = []string{"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=20",
	"-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=12", "-o", "ClearAllForwardings=yes",
	"-o", "RemoteCommand=none"}

// sshFailed is the exit status of ssh for its own errors.
const sshFailed = 255

// cleanBound is how long an agent has to clean up. A NIC may reset its link for each setting.
const cleanBound = 2 * time.Minute

// connection is the ssh connection to one host. Its ssh has a session of its own, so Ctrl-C does
// not reach it. The ssh for a jump host ignores sshOptions, and its question fails without a
// terminal. In a background process group it would stop for ever.
type connection struct {
	channel
	ssh     child.Process
	input   *os.File      // of ssh
	replies chan message  // also the hello
	ended   chan struct{} // closed when ssh has ended, and all its output is read
	dir     string        // of the agent; "" before its hello
	lastID  int
	hangUp  sync.Once

	// These are valid once ended is closed.
	silence error
	clean   *message // nil: the agent did not say that it has cleaned up
}

// dial starts ssh, and does not wait for it. notify gets the messages that are no replies.
func dial(ssh []string, host string, p *program, notify func(message)) (*connection, error) {
	stdin, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer stdin.Close()
	output, stdout, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, input.Close())
	}
	defer stdout.Close()
	c := &connection{input: input, replies: make(chan message, 16), ended: make(chan struct{})}
	c.to = input
	cmd := exec.Command(ssh[0], slices.Concat(ssh[1:], sshOptions,
		[]string{"--", destination(host), p.command()})...)
	cmd.Stdin, cmd.Stdout = stdin, stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.WaitDelay = time.Second // a shared connection of ssh may keep the standard error
	if err := c.ssh.Begin("ssh", nil, cmd, nil); err != nil {
		return nil, errors.Join(err, input.Close(), output.Close())
	}
	go func() { _, _ = input.Write(p.packed) }() // the script reports a short upload
	go c.read(output, notify)
	return c, nil
}

// withPort matches HOST:PORT and [ADDRESS]:PORT, with or without a user.
var withPort = regexp.MustCompile(`^([^:\[]+|[^:\[]*\[.+\]):\d+$`)

// destination returns a host as ssh takes it, which knows a port only in a URI.
func destination(host string) string {
	if withPort.MatchString(host) {
		return "ssh://" + host
	}
	return host
}

// read handles the agent's messages, until ssh ends or the agent falls silent.
func (c *connection) read(output *os.File, notify func(message)) {
	defer close(c.ended)
	defer output.Close()
	alive, stop := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	go func() {
		<-c.ssh.Done()
		// With a shared connection, the pipe stays open in another process.
		_ = output.SetReadDeadline(time.Now().Add(heartbeat))
	}()
	c.receive(output, func(m message) {
		switch m.Kind {
		case kindAlive:
		case kindHello:
			watcher.Go(func() {
				c.silence = c.keepAlive(alive, heartbeat)
				if c.silence != nil {
					c.ssh.Kill()
				}
			})
			c.replies <- m
		case kindReply:
			c.replies <- m
		case kindClean:
			c.clean = &m
		default:
			notify(m)
		}
	})
	c.closeInput()
	<-c.ssh.Done()
	stop()
	watcher.Wait()
}

func (c *connection) closeInput() { c.hangUp.Do(func() { c.input.Close() }) }

// greet waits for the agent.
func (c *connection) greet(ctx context.Context) error {
	m, err := c.await(ctx)
	if err != nil {
		return err
	}
	c.dir = m.Text
	if m.Version != version.Library() {
		return fmt.Errorf("--program is of release %s, and this program of %s: name a build of the "+
			"same", m.Version, version.Library())
	}
	return nil
}

// call sends a request, and waits for its reply. It is not safe for concurrent use.
func (c *connection) call(ctx context.Context, request message) (message, error) {
	c.lastID++
	request.ID = c.lastID
	c.send(request)
	return c.await(ctx)
}

// await returns the reply to the last request, also if it has an error.
func (c *connection) await(ctx context.Context) (message, error) {
	for {
		select {
		case <-ctx.Done():
			return message{}, context.Cause(ctx)
		case <-c.ended:
			return message{}, c.failure()
		case m := <-c.replies:
			switch {
			case m.ID != c.lastID: // of a call that was cancelled
			case m.Error != "":
				return m, errors.New(m.Error)
			default:
				return m, nil
			}
		}
	}
}

// failure says why the connection has ended.
func (c *connection) failure() error {
	said := lastWords(c.ssh.Said())
	exit, _ := errors.AsType[*exec.ExitError](c.ssh.Err())
	bySSH := exit != nil && exit.ExitCode() == sshFailed
	switch {
	case c.silence != nil:
		return c.silence
	case c.dir != "" && c.clean != nil:
		return errors.New("wirepaxos was ended there")
	case c.dir != "":
		return fmt.Errorf("the connection has ended (%s)", orElse(said, c.ssh.Err()))
	case bySSH && strings.Contains(said, "Permission denied"):
		return fmt.Errorf("%s: ssh must log in without a question, also on a jump host: use a key, or "+
			"log in first and share that connection (ControlMaster in ssh_config)", said)
	case bySSH:
		return fmt.Errorf("%s: check that ssh logs in there without a question", said)
	}
	return errors.New(orElse(said, c.ssh.Err()))
}

// lastWords joins the last lines of ssh, sudo and the script. The cause is often not in the very
// last, and a banner may precede them.
func lastWords(said string) string {
	const maxLines = 4
	var lines []string
	for line := range strings.Lines(said) {
		line = strings.Trim(line, ". \t\r\n")
		if line != "" {
			lines = appendNew(lines, line)
		}
	}
	return strings.Join(lines[max(len(lines)-maxLines, 0):], "; ")
}

func orElse(text string, err error) string {
	if text != "" {
		return text
	}
	return fmt.Sprint("ssh has ended: ", err)
}

// close ends the connection, and waits until the agent has cleaned up. It returns an error unless
// the agent has confirmed that.
func (c *connection) close() error {
	c.closeInput()
	bound := cleanBound
	if c.dir == "" { // nothing was changed, and the script removes its own files
		bound = 5 * heartbeat
	}
	defer time.AfterFunc(bound, c.ssh.Kill).Stop()
	<-c.ended
	switch {
	case c.clean != nil && c.clean.Error != "":
		return fmt.Errorf("the clean-up failed: %s", c.clean.Error)
	case c.clean == nil && c.dir != "":
		return fmt.Errorf("it did not confirm its clean-up. If it runs, it cleans up by itself "+
			"within %v; if it has rebooted, remove %s there", maxSilent*heartbeat, c.dir)
	}
	return nil
}

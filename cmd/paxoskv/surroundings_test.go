package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/control"
)

// lone is a store of one replica, with a password, a control socket and --http.
type lone struct {
	*systemtest.Process
	t                                 *testing.T
	address, http, socket, secretFile string
}

// startLone starts the store through a shell, which runs setUp first.
func startLone(t *testing.T, setUp string, flags ...string) *lone {
	t.Helper()
	port, dir := freePorts(t), t.TempDir()
	local := func(port int) string { return fmt.Sprint("127.0.0.1:", port) }
	l := &lone{t: t, address: local(port), http: local(port + 1), socket: dir + "/s",
		secretFile: writeFile(t, "secret", "first\n")}
	c := command(append([]string{"serve", "--peers", local(port + 10_000), "--state-dir", dir,
		"--listen", l.address, "--http", l.http, "--control", l.socket, "--password-file",
		l.secretFile, "--bootstrap", "--insecure"}, flags...)...)
	shell := exec.Command("sh", append([]string{"-c", setUp + `; exec "$0" "$@"`}, c.Args...)...)
	shell.Env = c.Env
	l.Process = systemtest.Start(t, shell)
	return l
}

// await is the function of that name for a store that must not end.
func (l *lone) await(what string, holds func() bool) {
	l.t.Helper()
	await(l.t, what, func() bool { return l.Ended() || holds() })
	if l.Ended() {
		l.t.Fatalf("the store has ended before %s: %v", what, l.Wait())
	}
}

// page returns a page of --http from a new connection, or "".
func (l *lone) page(path string) string {
	client := http.Client{Timeout: testTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://" + l.http + path)
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return string(text)
}

func (l *lone) awaitReady() {
	l.t.Helper()
	l.await("it is ready", func() bool { return l.page("/readyz") == "ok\n" })
}

// changePassword replaces the file, and waits until SIGHUP has had its effect.
func (l *lone) changePassword(text, password string) {
	l.t.Helper()
	must(l.t, os.Rename(writeFile(l.t, "next", text), l.secretFile))
	l.Signal(syscall.SIGHUP)
	l.await("it takes "+password, func() bool { return ask(l.address, "AUTH "+password) == "+OK" })
}

func makeFIFO(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "fifo")
	must(t, unix.Mkfifo(path, 0o600))
	return path
}

// openFIFO opens both ends of a FIFO at once.
func openFIFO(t *testing.T, path string) *os.File {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

// fullFIFO returns a FIFO whose reader has stalled.
func fullFIFO(t *testing.T) string {
	path := makeFIFO(t)
	f := openFIFO(t, path)
	size, err := unix.FcntlInt(f.Fd(), unix.F_GETPIPE_SZ, 0)
	must(t, err)
	_, err = f.Write(make([]byte, size))
	must(t, err)
	return path
}

func TestLongLogReaderEndsAndComesBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for form, report := range map[string]string{"text": "paxoskv: the log was closed",
		"json": `"level":"WARN","msg":"the log was closed`} {
		fifo := makeFIFO(t)
		reader := openFIFO(t, fifo)
		l := startLone(t, "exec 2>"+fifo, "--log", form)
		l.awaitReady()
		reader.Close()
		l.changePassword("second", "second")
		l.await("it counts the line", func() bool {
			_, count, _ := strings.Cut(l.page("/metrics"), "\nwirepaxos_log_lines_dropped_total{")
			count, _, _ = strings.Cut(count, "\n")
			return count != "" && !strings.HasSuffix(count, " 0")
		})
		var log systemtest.Output
		go io.Copy(&log, openFIFO(t, fifo))
		l.await("it reports the gap", func() bool { return strings.Contains(log.String(), report) })
		must(t, l.Stop())
	}
}

func TestLongStalledLog(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := startLone(t, "exec 2>"+fullFIFO(t))
	l.awaitReady()
	l.changePassword("second", "second")
	l.changePassword("third", "third")
	must(t, l.Stop())
}

func TestLongLocalWithStalledOutput(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	port := freePorts(t)
	c := command("local", "--port", fmt.Sprint(port), "--state-dir", t.TempDir())
	shell := exec.Command("sh", append([]string{"-c",
		`trap "" HUP; exec "$0" "$@" >` + fullFIFO(t) + " 2>&1"}, c.Args...)...)
	shell.Env = c.Env
	l := &lone{Process: systemtest.Start(t, shell), t: t}
	for range 2 {
		l.await("it takes a write", func() bool {
			return ask(fmt.Sprint("127.0.0.1:", port), "SET a 1") == "+OK"
		})
		l.Signal(syscall.SIGHUP) // which it inherited as ignored, as under nohup
	}
	must(t, l.Stop())
}

func TestLongPasswordFileHangs(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	l := startLone(t, "true")
	l.awaitReady()
	must(t, os.Rename(makeFIFO(t), l.secretFile))
	l.Signal(syscall.SIGHUP)
	l.await("it gives up", func() bool { return strings.Contains(l.Said(), "gives no data") })
	l.changePassword("# the store\nsecond\n", "second")
	l.await("it says so", func() bool { return strings.Contains(l.Said(), "was read again") })
	for _, want := range []string{"\npaxoskv: " + l.secretFile + ": line 1 is a comment",
		"\n" + l.secretFile + " was read again\n"} {
		if !strings.Contains(l.Said(), want) {
			t.Errorf("it does not say %q", want)
		}
	}
}

func TestLongSignalEndsAStartThatHangs(t *testing.T) {
	tier.Long(t)
	for _, flag := range []string{"--password-file", "--key"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			fifo := makeFIFO(t)
			l := startLone(t, "true", flag, fifo)
			l.await("it opens the file", func() bool {
				writer, err := os.OpenFile(fifo, os.O_WRONLY|unix.O_NONBLOCK, 0)
				t.Cleanup(func() { writer.Close() })
				return err == nil
			})
			must(t, l.Stop())
		})
	}
}

func TestLongSystemdDoesNotRead(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "systemd")
	systemd, err := net.ListenPacket("unixgram", path)
	must(t, err)
	defer systemd.Close()
	for sent := true; sent; { // a sender's own buffer may fill up before the queue does
		fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		must(t, err)
		sent = unix.Sendto(fd, []byte{0}, unix.MSG_DONTWAIT, &unix.SockaddrUnix{Name: path}) == nil
		unix.Close(fd)
	}
	l := startLone(t, "export NOTIFY_SOCKET="+path)
	l.awaitReady()
	must(t, l.Stop())
}

func TestLongLeakedOperatorConnections(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const limit = 128
	l := startLone(t, fmt.Sprint("ulimit -n ", limit))
	l.awaitReady()
	for i := range 2 * limit {
		for network, address := range map[string]string{"tcp": l.http, "unix": l.socket} {
			c, err := net.Dial(network, address)
			must(t, err)
			defer c.Close()
			if network == "tcp" && i%2 == 0 {
				fmt.Fprint(c, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n") // and keeps it alive
			}
		}
	}
	l.awaitReady()
	l.await("the control socket answers", func() bool {
		return control.Ask(l.socket, "status", new(any)) == nil
	})
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", l.Cmd.Process.Pid))
	if err != nil || len(open) > limit/2 {
		t.Errorf("it has %d descriptors open: %v", len(open), err)
	}
}

package main

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/paxos/cluster"
)

// serveAlone returns the command that serves a store of one replica, its directory and its address.
func serveAlone(t *testing.T, flags ...string) (c *exec.Cmd, dir, address string) {
	t.Helper()
	dir, address = t.TempDir(), fmt.Sprintf("127.0.0.1:%d", freePorts(t))
	f := cluster.New()
	f.Transport = cluster.TransportMem
	n := cluster.NewNode(1, cluster.Replica|cluster.Client)
	var err error
	if n.Identity, err = cluster.DrawIdentity(dir); err != nil {
		t.Fatal(err)
	}
	f.Nodes = append(f.Nodes, n)
	path := filepath.Join(dir, "cluster.toml")
	if err := os.WriteFile(path, f.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	return command(append([]string{"serve", "--config", path, "--id", "1", "--state-dir", dir,
		"--listen", address}, flags...)...), dir, address
}

// With --log json a store tells its events and warnings as records, and nothing else.
func TestServeLogJSON(t *testing.T) {
	c, _, _ := serveAlone(t, "--log", "json")
	told, err := c.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(patience, func() { c.Process.Kill() }).Stop()
	warned, leads, signalled := false, false, false
	for lines := bufio.NewScanner(told); lines.Scan(); {
		var r struct{ Time, Level, Msg, Event string }
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil || r.Time == "" {
			t.Errorf("%s is no record: %v", lines.Text(), err)
		}
		warned = warned || r.Level == "WARN" && strings.Contains(r.Msg, `write storage = "wal"`)
		leads = leads || r.Level == "INFO" && r.Event == "leading"
		if warned && leads && !signalled { // a second signal would end it at once
			signalled = true
			_ = c.Process.Signal(syscall.SIGTERM)
		}
	}
	if err := c.Wait(); err != nil || !warned || !leads {
		t.Errorf("paxoskv serve: %v; warned: %v, leads: %v", err, warned, leads)
	}
}

// A store of one replica serves clients with a password over TLS, and refuses what is too much.
func TestServe(t *testing.T) {
	c, dir, address := serveAlone(t)
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	certificate, key := selfSigned(t)
	c.Args = append(c.Args, "--password-file", write("password", []byte("secret\n")),
		"--tls-cert", write("cert.pem", certificate), "--tls-key", write("key.pem", key),
		"--max-memory", "1kb")
	var warnings strings.Builder
	c.Stderr = &warnings
	isReady := underSystemd(t, c)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer c.Process.Kill()
	conn := dialTLS(t, address, certificate)
	defer conn.Close()
	isReady()
	_ = conn.SetDeadline(time.Now().Add(patience))
	replies := bufio.NewReader(conn)
	do := func(line string) string {
		fmt.Fprint(conn, line+"\r\n")
		reply, err := replies.ReadString('\n')
		if err != nil {
			t.Fatalf("%.20s: %v", line, err)
		}
		return strings.TrimSpace(reply)
	}
	if got := do("GET a"); got != "-NOAUTH Authentication required." {
		t.Errorf("without the password: %s", got)
	}
	if got := do("AUTH secret"); got != "+OK" {
		t.Errorf("AUTH: %s", got)
	}
	for isRefusal(do("SET a " + strings.Repeat("x", 2000))) {
		time.Sleep(10 * time.Millisecond) // it has just started
	}
	if got := do("SET b 1"); !strings.HasPrefix(got, "-OOM ") {
		t.Errorf("above --max-memory: %s", got)
	}
	_ = c.Process.Signal(syscall.SIGTERM)
	if err := c.Wait(); err != nil {
		t.Errorf("paxoskv serve: %v", err)
	}
	if !strings.Contains(warnings.String(), `write storage = "wal"`) {
		t.Errorf("it does not say that the data is in memory only: %s", &warnings)
	}
}

// dialTLS connects to a server that may be starting.
func dialTLS(t *testing.T, address string, certificate []byte) *tls.Conn {
	t.Helper()
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(certificate)
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		conn, err := tls.Dial("tcp", address, &tls.Config{RootCAs: trusted})
		if err == nil {
			return conn
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// selfSigned returns a certificate for 127.0.0.1 and its key, as PEM.
func selfSigned(t *testing.T) (certificate, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true,
		BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})
}

// underSystemd makes a program that is to start tell the test when it is ready, as it tells
// systemd. isReady waits for it.
func underSystemd(t *testing.T, c *exec.Cmd) (isReady func()) {
	t.Helper()
	socket, err := net.ListenPacket("unixgram", filepath.Join(t.TempDir(), "systemd"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	c.Env = append(c.Environ(), "NOTIFY_SOCKET="+socket.LocalAddr().String())
	return func() {
		t.Helper()
		_ = socket.SetReadDeadline(time.Now().Add(patience))
		message := make([]byte, 64)
		n, _, err := socket.ReadFrom(message)
		if err != nil || string(message[:n]) != "READY=1" {
			t.Errorf("systemd is told %q, %v", message[:n], err)
		}
	}
}

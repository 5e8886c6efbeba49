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
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// startAlone starts a store of one replica. It returns once that has told systemd that it is ready.
func startAlone(t *testing.T, flags ...string) (address string, p *systemtest.Process) {
	t.Helper()
	dir, address := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", freePorts(t))
	f := cluster.New()
	f.Transport = cluster.TransportMem
	n := cluster.NewNode(1, cluster.Replica|cluster.Client)
	var err error
	n.Identity, err = cluster.DrawIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	f.Nodes = append(f.Nodes, n)
	c := command(append([]string{"serve", "--id", "1", "--state-dir", dir, "--listen", address,
		"--config", writeFile(t, "cluster.toml", string(f.Encode())), "--storage", "memory"},
		flags...)...)
	systemd, err := net.ListenPacket("unixgram", filepath.Join(t.TempDir(), "systemd"))
	must(t, err)
	defer systemd.Close()
	c.Env = append(c.Env, "NOTIFY_SOCKET="+systemd.LocalAddr().String())
	p, message := systemtest.Start(t, c), make([]byte, 64)
	_ = systemd.SetReadDeadline(time.Now().Add(testTimeout))
	size, _, err := systemd.ReadFrom(message)
	if string(message[:size]) != "READY=1" {
		t.Fatalf("systemd is told %q, %v", message[:size], err)
	}
	return address, p
}

// A healthy store says once where it serves, and who leads.
func TestServeSaysWhereItServes(t *testing.T) {
	tier.System(t)
	address, p := startAlone(t)
	await(t, "it leads", func() bool { return strings.Contains(p.Said(), "node 1 leads\n") })
	must(t, p.Stop())
	if said := p.Said(); strings.Count(said, "takes clients at "+address) != 1 ||
		strings.Count(said, " leads") != 1 {
		t.Errorf("it says:\n%s", said)
	}
}

// With --log json a store prints only JSON records.
func TestServeLogJSON(t *testing.T) {
	tier.System(t)
	_, p := startAlone(t, "--log", "json")
	p.Signal(syscall.SIGHUP) // there is nothing to reload
	await(t, "it leads", func() bool { return strings.Contains(p.Said(), `"leading"`) })
	must(t, p.Stop())
	warned, leads := false, false
	for lines := bufio.NewScanner(strings.NewReader(p.Said())); lines.Scan(); {
		var r struct{ Time, Level, Msg, Event string }
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil || r.Time == "" {
			t.Errorf("%s is no record: %v", lines.Text(), err)
		}
		warned = warned || r.Level == "WARN" && strings.Contains(r.Msg, `write storage = "wal"`)
		leads = leads || r.Level == "INFO" && r.Event == "leading"
	}
	if !warned || !leads {
		t.Errorf("warned: %v, leads: %v", warned, leads)
	}
}

// A store of one replica serves clients with a password over TLS, and refuses what is too much.
func TestServe(t *testing.T) {
	tier.System(t)
	certificate, key := selfSigned(t)
	socket := filepath.Join(t.TempDir(), "s")
	address, p := startAlone(t, "--password-file", writeFile(t, "password", "secret\n"),
		"--tls-cert", writeFile(t, "cert.pem", string(certificate)),
		"--tls-key", writeFile(t, "key.pem", string(key)), "--max-memory", "1kb",
		"--control", socket)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(certificate)
	conn, err := tls.Dial("tcp", address, &tls.Config{RootCAs: trusted})
	must(t, err)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	replies := bufio.NewReader(conn)
	do := func(line string) string {
		fmt.Fprint(conn, line+"\r\n")
		reply, _, err := kvtest.ReadReply(replies)
		must(t, err)
		return reply
	}
	if got := do("GET a"); got != "-NOAUTH Authentication required." {
		t.Errorf("without the password: %s", got)
	}
	if got := do("AUTH secret"); got != "+OK" {
		t.Errorf("AUTH: %s", got)
	}
	large := strings.Repeat("x", 2000)
	await(t, "it has a quorum", func() bool { return !isRefusal(do("SET a " + large)) })
	if got := do("SET b 1"); !strings.HasPrefix(got, "-OOM ") {
		t.Errorf("above --max-memory: %s", got)
	}
	await(t, "the log and the status warn of the certificate", func() bool {
		const warning = "cert.pem expires at"
		var s control.Status
		return control.Ask(socket, "status", &s) == nil && strings.Contains(p.Said(), warning) &&
			strings.Contains(fmt.Sprint(s.Trouble), warning)
	})
	must(t, p.Stop())
	if !strings.Contains(p.Said(), `write storage = "wal"`) {
		t.Errorf("it does not say that the data is in memory only: %s", p.Said())
	}
}

// SIGHUP replaces password and certificate, but not with files that are not valid.
func TestReload(t *testing.T) {
	tier.System(t)
	oldCert, oldKey := selfSigned(t)
	newCert, newKey := selfSigned(t)
	files := []string{writeFile(t, "password", "old\n"), writeFile(t, "cert.pem", string(oldCert)),
		writeFile(t, "key.pem", string(oldKey))}
	address, p := startAlone(t, "--password-file", files[0], "--tls-cert", files[1],
		"--tls-key", files[2])
	for i, c := range []struct {
		texts    [3]string
		served   []byte
		accepted string
	}{
		{[3]string{"", string(newCert), string(oldKey)}, oldCert, "old "},
		{[3]string{"new\r\ntake old\r\n", string(newCert), string(newKey)}, newCert, "old new "},
		{[3]string{"new\n", string(newCert), string(newKey)}, newCert, "new "},
	} {
		for k, text := range c.texts {
			must(t, os.WriteFile(files[k], []byte(text), 0o600))
		}
		p.Signal(syscall.SIGHUP)
		await(t, "the reload", func() bool {
			return strings.Count(p.Said(), "cert.pem was read")+
				strings.Count(p.Said(), "old certificate stays") > i
		})
		trusted, accepted := x509.NewCertPool(), ""
		trusted.AppendCertsFromPEM(c.served)
		conn, err := tls.Dial("tcp", address, &tls.Config{RootCAs: trusted})
		must(t, err)
		_ = conn.SetDeadline(time.Now().Add(testTimeout))
		for _, password := range []string{"old", "new", "take"} {
			fmt.Fprintf(conn, "AUTH %s\r\n", password)
			if reply, _, _ := kvtest.ReadReply(bufio.NewReader(conn)); reply == "+OK" {
				accepted += password + " "
			}
		}
		if conn.Close(); accepted != c.accepted {
			t.Errorf("reload %d: it accepts %q, want %q", i+1, accepted, c.accepted)
		}
	}
}

// selfSigned returns a certificate for 127.0.0.1 and its key, as PEM.
func selfSigned(t *testing.T) (certificate, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true,
		BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	must(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})
}

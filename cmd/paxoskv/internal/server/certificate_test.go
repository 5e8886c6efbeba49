package server

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"wirepaxos/paxos/control"
)

const oneDay = 24 * time.Hour

// withChain returns secrets with a certificate for each end, and an expired root that nobody uses.
// The times count from now.
func withChain(t *testing.T, begin time.Duration, ends ...time.Duration) *secrets {
	public, private, _ := ed25519.GenerateKey(nil)
	var pair tls.Certificate
	root := pkix.Name{CommonName: "root"}
	for i, end := range append(ends, -oneDay) {
		link := &x509.Certificate{NotBefore: time.Now().Add(begin), NotAfter: time.Now().Add(end)}
		if i == len(ends) {
			link.Subject = root
		}
		issuer := &x509.Certificate{Subject: root}
		der, err := x509.CreateCertificate(rand.Reader, link, issuer, public, private)
		if err != nil {
			t.Fatal(err)
		}
		pair.Certificate = append(pair.Certificate, der)
	}
	s := &secrets{}
	s.certificate.Store(new(newCertificate("cert.pem", pair)))
	return s
}

func TestCertificateInTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			begin, leaf, issuer time.Duration // in days
			says                string
			verdict             control.Verdict
		}{
			{-9, 15, 99, "[]", control.Well},
			{-9, 14, 99, "cert.pem expires at 2000-01-15T00:00:00Z", control.Well},
			{-9, 99, 1, "expires at 2000-01-02", control.Well},
			{-9, -1, 99, "expired at 1999-12-31", control.Degraded},
			{1, 99, 99, "not valid before 2000-01-02", control.Degraded},
		} {
			s := control.Status{Application: map[string]float64{}, Health: &control.ClusterHealth{}}
			chain := withChain(t, c.begin*oneDay, c.leaf*oneDay, c.issuer*oneDay)
			chain.certificate.Load().report(&s)
			says := strings.Contains(fmt.Sprint(s.Trouble), c.says)
			if !says || s.Health.Verdict != c.verdict || s.Unready != nil {
				t.Errorf("%+v: %v: %q, unready: %q", c, s.Health.Verdict, s.Trouble, s.Unready)
			}
			end := time.Now().Add(min(c.leaf, c.issuer) * oneDay).Unix()
			if s.Application["certificate_expiry_timestamp_seconds"] != float64(end) {
				t.Errorf("%+v: the metrics are %v", c, s.Application)
			}
		}
	})
}

// The log warns daily from two weeks ahead, until the certificate is renewed.
func TestCertificateInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const life = 20*oneDay + time.Hour
		s := withChain(t, 0, life)
		lines := make(chan string, 100)
		warn := func(format string, args ...any) { lines <- fmt.Sprintf(format, args...) }
		var o Options
		o.Warn = warn
		go s.reload(t.Context(), &o, nil, make(chan os.Signal))
		expect := func(after time.Duration, count int, text string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if len(lines) != count {
				t.Fatalf("%d warnings, want %d", len(lines), count)
			}
			for range count {
				if line := <-lines; !strings.Contains(line, text) {
					t.Error(line)
				}
			}
		}
		expect(life-14*oneDay-time.Second, 0, "")
		expect(14*oneDay, 14, "expires at")
		expect(time.Second, 1, "expired at")
		s.certificate.Store(withChain(t, 0, life).certificate.Load())
		expect(2*oneDay, 0, "")
	})
}

package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	"wirepaxos/cmd/paxoskv/internal/keypair"
	"wirepaxos/paxos/control"
)

// The warning begins expiryNotice before a certificate expires. The log repeats it each
// expiryReminder.
const (
	expiryNotice   = 14 * 24 * time.Hour
	expiryReminder = 24 * time.Hour
)

// certificate is the chain that clients get, and its key.
type certificate struct {
	tls.Certificate
	file                string
	notBefore, notAfter time.Time // between them the chain is valid, its root aside
}

func (o *Options) readCertificate() (certificate, error) {
	pair, err := keypair.Load(o.Cert, o.Key)
	if err != nil {
		return certificate{}, fmt.Errorf("--tls-cert, --tls-key: %w: name a certificate and its "+
			"key as PEM files", err)
	}
	return newCertificate(o.Cert, pair), nil
}

func newCertificate(file string, pair tls.Certificate) certificate {
	c := certificate{Certificate: pair, file: file}
	for i, der := range pair.Certificate {
		link, err := x509.ParseCertificate(der)
		if err != nil { // an issuer's, which clients may still accept
			continue
		}
		if i > 0 && bytes.Equal(link.RawSubject, link.RawIssuer) { // clients use their own roots
			continue
		}
		if i == 0 || link.NotAfter.Before(c.notAfter) {
			c.notAfter = link.NotAfter
		}
		if link.NotBefore.After(c.notBefore) {
			c.notBefore = link.NotBefore
		}
	}
	return c
}

// warning returns "" unless the chain is invalid or expires soon.
func (c *certificate) warning(now time.Time) (text string, invalid bool) {
	const renew = "renew it, and send SIGHUP"
	subject := "a TLS certificate in " + c.file
	end := c.notAfter.Format(time.RFC3339)
	switch {
	case !now.Before(c.notAfter):
		return fmt.Sprintf("%s expired at %s, and clients refuse it: %s", subject, end, renew), true
	case now.Before(c.notBefore):
		return fmt.Sprintf("%s is not valid before %s, and clients refuse it: check the clocks",
			subject, c.notBefore.Format(time.RFC3339)), true
	case c.notAfter.Sub(now) <= expiryNotice:
		return fmt.Sprintf("%s expires at %s: %s", subject, end, renew), false
	}
	return "", false
}

// remind logs the warning, if there is one. The channel says when to call it again. c may be nil.
func (c *certificate) remind(warn func(string, ...any)) <-chan time.Time {
	if c == nil {
		return nil
	}
	now := time.Now()
	if text, _ := c.warning(now); text != "" {
		warn("%s", text)
	}
	pause := expiryReminder
	for _, change := range []time.Time{c.notAfter.Add(-expiryNotice), c.notAfter} {
		if change.After(now) {
			pause = min(pause, change.Sub(now))
		}
	}
	return time.After(pause)
}

// report adds the expiry to a status. It never makes the replica unready: the certificates of all
// replicas tend to expire together, and connected clients are still served. c may be nil.
func (c *certificate) report(to *control.Status) {
	if c == nil {
		return
	}
	to.Application["certificate_expiry_timestamp_seconds"] = float64(c.notAfter.Unix())
	text, invalid := c.warning(time.Now())
	if invalid {
		degrade(to, text)
	} else if text != "" {
		to.Trouble = append(to.Trouble, text)
	}
}

package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/netip"
	"os"
	"time"
)

// credentials is a PEM file with a key and its self-signed certificate. All processes of a run
// present that certificate and trust no other. "" means plain TCP.
type credentials string

// generate writes the file, for the hosts of some addresses.
func (c credentials) generate(addresses []string) error {
	public, private, _ := ed25519.GenerateKey(nil) // the default source does not fail
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0)}
	for _, a := range addresses {
		template.IPAddresses = append(template.IPAddresses,
			netip.MustParseAddrPort(a).Addr().AsSlice())
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return err
	}
	key, _ := x509.MarshalPKCS8PrivateKey(private) // it knows this type
	return os.WriteFile(string(c), append(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600)
}

// config returns the configuration of both ends.
func (c credentials) config() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(string(c), string(c))
	if err != nil {
		return nil, err
	}
	trusted := x509.NewCertPool()
	trusted.AddCert(pair.Leaf)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: trusted, ClientCAs: trusted,
		ClientAuth: tls.RequireAndVerifyClientCert, DynamicRecordSizingDisabled: true}, nil
}

func (c credentials) listen(address string) (net.Listener, error) {
	if c == "" {
		return net.Listen("tcp", address)
	}
	config, err := c.config()
	if err != nil {
		return nil, err
	}
	return tls.Listen("tcp", address, config)
}

// dial returns a connection with TCP_NODELAY, which is Go's default.
func (c credentials) dial(address string) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", address, answerBound)
	if c == "" || err != nil {
		return conn, err
	}
	config, err := c.config()
	if err != nil {
		return nil, err
	}
	config.ServerName, _, _ = net.SplitHostPort(address)
	records := &corked{Conn: conn}
	secure := tls.Client(records, config)
	return batched{secure, records}, secure.Handshake()
}

// batched sends all records of a Write in one system call. crypto/tls makes one for each 16 KiB.
type batched struct {
	*tls.Conn
	records *corked
}

func (b batched) Write(p []byte) (int, error) {
	r := b.records
	r.holds, r.held = true, r.held[:0]
	n, err := b.Conn.Write(p)
	r.holds = false
	if err == nil {
		_, err = r.Write(r.held)
	}
	return n, err
}

// corked collects what is written while holds is set.
type corked struct {
	net.Conn
	holds bool
	held  []byte
}

func (c *corked) Write(p []byte) (int, error) {
	if !c.holds {
		return c.Conn.Write(p)
	}
	c.held = append(c.held, p...)
	return len(p), nil
}

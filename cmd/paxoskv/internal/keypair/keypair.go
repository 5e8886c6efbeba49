// Package keypair reads a TLS certificate and its key.
package keypair

import (
	"crypto/tls"

	"wirepaxos/internal/textfile"
)

// Load is tls.LoadX509KeyPair for files in any encoding that textfile reads.
func Load(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := textfile.Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := textfile.Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

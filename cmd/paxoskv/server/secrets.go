package server

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"os"
	"sync/atomic"

	"wirepaxos/cmd/paxoskv/internal/password"
	"wirepaxos/paxos/replica"
)

// secrets are the passwords and the certificate for clients. SIGHUP replaces them.
type secrets struct {
	passwords   atomic.Pointer[[]string] // as from password.Read
	certificate atomic.Pointer[tls.Certificate]
}

func (s *secrets) readPasswords(o *Options) error {
	if o.PasswordFile == "" {
		return nil
	}
	readings, err := password.Read(o.PasswordFile)
	if err != nil {
		return fmt.Errorf("--password-file: %w", err)
	}
	s.passwords.Store(&readings)
	return nil
}

func (s *secrets) readCertificate(o *Options) error {
	if o.Cert == "" && o.Key == "" {
		return nil
	}
	pair, err := tls.LoadX509KeyPair(o.Cert, o.Key)
	if err != nil {
		return fmt.Errorf("--tls-cert, --tls-key: %w: name a certificate and its key as PEM files",
			err)
	}
	s.certificate.Store(&pair)
	return nil
}

// tlsConfig returns nil without a certificate.
func (s *secrets) tlsConfig() *tls.Config {
	if s.certificate.Load() == nil {
		return nil
	}
	return &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return s.certificate.Load(), nil
	}}
}

// accepts reports whether a client may log in with a password.
func (c *Config) accepts(given []byte) bool {
	if c.Password == "" {
		return true
	}
	accepted, right := []string{c.Password}, false
	if c.secrets != nil {
		accepted = *c.secrets.passwords.Load()
	}
	for _, one := range accepted {
		right = subtle.ConstantTimeCompare(given, []byte(one)) == 1 || right
	}
	return right
}

// reload reads the files of key, passwords and certificate again on each SIGHUP, until ctx ends. A
// file that is not valid changes nothing.
func (s *secrets) reload(ctx context.Context, o *Options, r *replica.Replica,
	hangUps <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangUps:
		}
		for _, f := range []struct {
			path, stays string
			read        func(*Options) error
		}{
			{o.KeyFile, "", func(*Options) error { return r.ReloadKeys() }},
			{o.PasswordFile, "the old password stays: ", s.readPasswords},
			{o.Cert, "the old certificate stays: ", s.readCertificate},
		} {
			if f.path == "" {
				continue
			}
			if err := f.read(o); err != nil {
				o.Warn("%s%v", f.stays, err)
			} else {
				o.Warn("%s was read again", f.path)
			}
		}
	}
}

package server

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"os"
	"sync/atomic"

	"wirepaxos/cmd/paxoskv/internal/password"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/replica"
)

// secrets are the passwords and the certificate for clients. SIGHUP replaces them.
type secrets struct {
	passwords   atomic.Pointer[[]string] // as from password.Read
	certificate atomic.Pointer[certificate]
}

// read reads the files at the start. A pipe may take any time, until ctx ends.
func (s *secrets) read(ctx context.Context, o *Options) error {
	_, err := wait.Call(ctx, func() (_ any, err error) {
		if o.PasswordFile != "" {
			err = replace(&s.passwords, o.readPasswords)
		}
		if err == nil && o.Cert+o.Key != "" {
			err = replace(&s.certificate, o.readCertificate)
		}
		return nil, err
	})
	return err
}

// replace stores the result of read, unless that fails.
func replace[T any](secret *atomic.Pointer[T], read func() (T, error)) error {
	v, err := read()
	if err == nil {
		secret.Store(&v)
	}
	return err
}

// reread is replace that gives up on a file that hangs, so that later signals have their effect.
func reread[T any](secret *atomic.Pointer[T], name string, read func() (T, error)) func() error {
	return func() error {
		return replace(secret, func() (T, error) { return wait.Read(name, read) })
	}
}

func (o *Options) readPasswords() ([]string, error) {
	passwords, err := password.Read(o.PasswordFile, o.Warn)
	if err != nil {
		return nil, fmt.Errorf("--password-file: %w", err)
	}
	return passwords, nil
}

// tlsConfig returns nil without a certificate.
func (s *secrets) tlsConfig() *tls.Config {
	if s.certificate.Load() == nil {
		return nil
	}
	return &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		return &s.certificate.Load().Certificate, nil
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
// file that is not valid changes nothing. Meanwhile it warns of a certificate that expires.
func (s *secrets) reload(ctx context.Context, o *Options, r *replica.Replica,
	hangUps <-chan os.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.certificate.Load().remind(o.Warn):
			continue
		case <-hangUps:
		}
		for _, f := range []struct {
			path, stays string
			read        func() error
		}{
			{o.KeyFile, "", r.ReloadKeys},
			{o.PasswordFile, "the old password stays: ",
				reread(&s.passwords, o.PasswordFile, o.readPasswords)},
			{o.Cert, "the old certificate stays: ",
				reread(&s.certificate, o.Cert+" or "+o.Key, o.readCertificate)},
		} {
			if f.path == "" {
				continue
			}
			if err := f.read(); err != nil {
				o.Warn("%s%v", f.stays, err)
			} else if o.Info != nil {
				o.Info(f.path + " was read again")
			}
		}
	}
}

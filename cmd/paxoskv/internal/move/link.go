package move

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"wirepaxos/cmd/paxoskv/internal/keypair"
	"wirepaxos/cmd/paxoskv/internal/password"
	"wirepaxos/internal/resp"
	"wirepaxos/internal/textfile"
)

// Server says how to reach a store or a Redis.
type Server struct {
	// Address is host:port, redis://[[user:]password@]host[:port], the same with rediss:// for
	// TLS, or unix:///path. With a PasswordFile a single word before the @ is the user.
	Address      string
	PasswordFile string // "": the password is in Address, or there is none
	CAFile       string // with the certificates to trust; "": those of the system
	Flags        string // prefix of the flags for these files, for error messages
	CertFile     string // with the client's certificate; "": none
	KeyFile      string // with its private key; "": CertFile has it

	guessed bool // the user has not written Address, so its port may expect TLS
}

// idleTimeout is how long a server may be silent. Redis pings its replicas every ten seconds.
const idleTimeout = 2 * time.Minute

// link is a connection to a server.
type link struct {
	net.Conn
	name string // the address without a password
	in   resp.Reader

	wantsCertificate bool // the server has asked for one
	closed           bool // an error has said that the server has closed the connection
}

func (l *link) Read(b []byte) (int, error) {
	_ = l.SetReadDeadline(time.Now().Add(idleTimeout))
	return l.Conn.Read(b)
}

// parse reads the address. Its errors do not show it, since it may have a password.
func (s Server) parse() (*url.URL, error) {
	address := s.Address
	if !strings.Contains(address, "://") {
		address = "redis://" + address
	}
	u, err := url.Parse(address)
	if err == nil { // valkey-cli has its own names for the same schemes
		u.Scheme = strings.Replace(u.Scheme, "valkey", "redis", 1)
	}
	switch {
	case err == nil && u.Scheme == "unix" && u.Path != "":
		return u, nil
	case err != nil || u.Scheme != "redis" && u.Scheme != "rediss" || u.Host == "":
		return nil, errors.New("an address is malformed: write host:port, " +
			"redis://[[user:]password@]host[:port], rediss://… for TLS, or unix:///path")
	case u.Path != "" && u.Path != "/" && u.Path != "/0":
		return nil, errors.New("an address names a database, but all are copied: leave it out")
	}
	u.Host, u.Path = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "6379")), ""
	return u, nil
}

// dial connects and gives the password. warn gets the warnings about its file, and may be nil.
func (s Server) dial(ctx context.Context, warn func(string, ...any)) (*link, error) {
	u, err := s.parse()
	if err != nil {
		return nil, err
	}
	user := u.User.Username()
	inAddress, hasBoth := u.User.Password()
	if !hasBoth && s.PasswordFile == "" { // as redis-cli reads it
		user, inAddress = "", user
	}
	passwords := []string{inAddress}
	if s.PasswordFile != "" {
		passwords, err = password.Read(s.PasswordFile, warn)
		if err != nil {
			return nil, fmt.Errorf("%spassword-file: %w", s.Flags, err)
		}
	}
	l := &link{name: u.Host + u.Path}
	l.Conn, err = s.connect(ctx, u, l)
	if err != nil {
		return nil, fmt.Errorf("cannot reach %s: %w", l.name, s.explain(l, err))
	}
	l.in.Reader = bufio.NewReaderSize(l, batchBytes)
	defer context.AfterFunc(ctx, func() { l.Close() })()
	err = s.greet(l, user, passwords)
	if err != nil {
		l.Close()
		return nil, s.explain(l, err)
	}
	return l, nil
}

// explain adds advice about certificates to an error of a new connection. With TLS 1.3 a server
// refuses a client after the handshake, and a reset may overtake its alert.
func (s Server) explain(l *link, err error) error {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w: name its authority's certificate with %stls-ca", err, s.Flags)
	case !l.wantsCertificate || l.in.Offset > 0:
		return err
	case s.Flags == "--": // paxoskv never asks for a client certificate, so there is no flag
		return fmt.Errorf("%w: it wants a client certificate: name a replica of the store", err)
	}
	return fmt.Errorf("%w: it wants a client certificate from an authority that it trusts: name "+
		"one with %stls-cert and %[2]stls-key", err, s.Flags)
}

func (s Server) connect(ctx context.Context, u *url.URL, l *link) (net.Conn, error) {
	d := net.Dialer{Timeout: idleTimeout}
	switch {
	case u.Scheme != "rediss" && s.CAFile+s.CertFile+s.KeyFile != "":
		return nil, fmt.Errorf("%stls-* is for an address that begins with rediss://", s.Flags)
	case s.KeyFile != "" && s.CertFile == "":
		return nil, fmt.Errorf("%stls-key needs %[1]stls-cert", s.Flags)
	case u.Scheme == "unix":
		return d.DialContext(ctx, "unix", u.Path)
	case u.Scheme == "redis":
		return d.DialContext(ctx, "tcp", u.Host)
	}
	secure := tls.Dialer{NetDialer: &d, Config: &tls.Config{}}
	if s.CAFile != "" {
		text, err := textfile.Read(s.CAFile)
		secure.Config.RootCAs = x509.NewCertPool()
		if err != nil {
			return nil, fmt.Errorf("%stls-ca: %w", s.Flags, err)
		} else if !secure.Config.RootCAs.AppendCertsFromPEM(text) {
			return nil, fmt.Errorf("%stls-ca: %s has no certificate in PEM", s.Flags, s.CAFile)
		}
	}
	own := new(tls.Certificate)
	if s.CertFile != "" {
		pair, err := keypair.Load(s.CertFile, cmp.Or(s.KeyFile, s.CertFile))
		if err != nil {
			return nil, fmt.Errorf("%stls-cert and %[1]stls-key: %w", s.Flags, err)
		}
		own = &pair
	}
	secure.Config.GetClientCertificate = func(*tls.CertificateRequestInfo) (
		*tls.Certificate, error) {
		l.wantsCertificate = true
		return own, nil
	}
	return secure.DialContext(ctx, "tcp", u.Host)
}

// greet authenticates, trying each password in turn, and waits while the server is loading or
// running a long script.
func (s Server) greet(l *link, user string, passwords []string) (err error) {
	if s.guessed { // a password goes in clear text only to a server that has answered in clear text
		_, err = l.do("PING")
		if err != nil && !errors.As(err, new(resp.Error)) {
			return err
		}
		err = nil
	}
	for _, p := range passwords {
		switch {
		case p != "" && user != "":
			_, err = l.do("AUTH", user, p)
		case p != "":
			_, err = l.do("AUTH", p)
		}
		if !says(err, "WRONGPASS") && !says(err, "ERR invalid password") { // before Redis 6
			break
		}
	}
	for end := time.Now().Add(idleTimeout); err == nil; time.Sleep(tick) {
		_, err = l.do("PING")
		if !says(err, "LOADING") && !says(err, "BUSY") || time.Now().After(end) {
			break
		}
		err = nil
	}
	switch {
	case says(err, "CLUSTERDOWN"): // `export --stale` still works; other commands fail later
		return nil
	case says(err, "NOAUTH"):
		return fmt.Errorf("%s wants a password: name a file that has it with %spassword-file",
			l.name, s.Flags)
	case says(err, "WRONGPASS"):
		return fmt.Errorf("%s refuses the password: check it, and the name of the user", l.name)
	}
	return err
}

// says reports whether err is an error reply with the given prefix.
func says(err error, words string) bool {
	var reply resp.Error
	return errors.As(err, &reply) && strings.HasPrefix(string(reply), words)
}

func (l *link) send(args ...string) error {
	_, err := l.Write(resp.Append(nil, args...))
	return l.lost(err)
}

// do runs a command. A reply that is an error is returned as one.
func (l *link) do(args ...string) (any, error) {
	if err := l.send(args...); err != nil {
		return nil, err
	}
	return l.reply(args[0])
}

// reply reads the reply to a command that was sent.
func (l *link) reply(command string) (any, error) {
	reply, err := l.in.Reply()
	if refusal, ok := reply.(resp.Error); ok {
		return nil, fmt.Errorf("%s refuses %s: %w", l.name, command, refusal)
	}
	return reply, l.lost(err)
}

// lost explains a connection error.
func (l *link) lost(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("%s has been silent for %v", l.name, idleTimeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
		errors.As(err, new(*net.OpError)):
		l.closed = true
		return fmt.Errorf("%s has closed the connection", l.name)
	}
	return fmt.Errorf("%s: %w", l.name, err)
}

// info returns the fields of a section of INFO.
func (l *link) info(section string) (map[string]string, error) {
	reply, err := l.do("INFO", section)
	text, _ := reply.(string)
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		fields[name] = value
	}
	return fields, err
}

// answer reads a line of the answer to SYNC or PSYNC. A server sends empty ones while it saves.
func (l *link) answer() (line string, err error) {
	for line == "" && err == nil {
		line, err = l.in.Line()
	}
	if refusal, ok := strings.CutPrefix(line, "-"); ok {
		return "", fmt.Errorf("%s gives no copy of its data: %w", l.name, resp.Error(refusal))
	}
	return line, l.lost(err)
}

// receive reads the header of an RDB transfer, which gives the file's size or its EOF marker. The
// caller reads the file and calls end with its size.
func (l *link) receive() (end func(size int64) error, err error) {
	line, err := l.answer()
	if err == nil && line[0] != '$' {
		err = fmt.Errorf("%s sends %.40q and no RDB file", l.name, line)
	}
	return func(size int64) error {
		got := fmt.Sprint("$", size)
		if mark, ok := strings.CutPrefix(line, "$EOF:"); ok {
			behind := make([]byte, len(mark))
			if _, err := io.ReadFull(l.in, behind); err != nil {
				return l.lost(err)
			}
			got = "$EOF:" + string(behind)
		}
		if got != line {
			return fmt.Errorf("the RDB file of %s does not end where it should", l.name)
		}
		return nil
	}, err
}

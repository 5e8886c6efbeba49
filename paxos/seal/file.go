package seal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"wirepaxos/internal/textfile"
	"wirepaxos/paxos"
)

// Keys are the keys of a process. It sends with the first one, and accepts frames under any of
// them. In a key file the first one has the word "send" before it, the others "take". With a line
// "encrypt" the first one also encrypts.
type Keys []Key

const (
	maxKeys     = 3
	sendWord    = "send"
	takeWord    = "take"
	encryptWord = "encrypt"
	maxBytes    = 4096 // of a key file
)

// secretMode is the mode of a Kubernetes Secret, which root owns and the pod's group reads. No
// usual umask gives a file this mode by accident.
const secretMode = 0o440

// keyDigits matches half of a key's digits.
var keyDigits = regexp.MustCompile(`[[:xdigit:]]{32}`)

// Load reads a key file. An error is one line that says what to do.
func Load(path string) (Keys, error) {
	file, err := os.Open(path)
	if err != nil && keyDigits.MatchString(filepath.Base(path)) { // an error would repeat it
		return nil, errors.New("key file: its name looks like a key: write the key into a file, " +
			"and name that")
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("key file: %w: copy the cluster's key there; if it has none yet, "+
			"`wirepaxos key new %s` makes one", err, path)
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("key file: %w: give it to this user", err)
	}
	if err != nil {
		return nil, fmt.Errorf("key file: %w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, fmt.Errorf("key file: %w", err)
	}
	mode := info.Mode().Perm()
	if mode&0o077 != 0 && mode != secretMode {
		return nil, fmt.Errorf("key file %s: others than its owner may read it (mode %04o): "+
			"run `chmod 600 %s` (for a Kubernetes Secret set defaultMode: 0440), and generate a new "+
			"key if somebody has", path, mode, path)
	}
	text, err := io.ReadAll(io.LimitReader(file, maxBytes+1))
	if err != nil {
		return nil, fmt.Errorf("key file: %w", err)
	}
	if len(text) > maxBytes {
		return nil, fmt.Errorf("key file %s: it has more than %d bytes: shorten its comments", path,
			maxBytes)
	}
	keys, err := Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("key file %s: %w", path, err)
	}
	return keys, nil
}

// Parse reads the text of a key file. Empty lines and those that begin with # are ignored.
func Parse(text string) (keys Keys, err error) {
	var send, take Keys
	encrypt := false
	for line := range strings.Lines(string(textfile.Decode([]byte(text)))) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if len(words) == 1 && words[0] == encryptWord {
			encrypt = true
			continue
		}
		if len(words) != 2 || words[0] != sendWord && words[0] != takeWord {
			// the line may have a secret
			return nil, errors.New(`a line is neither "send KEY" nor "take KEY" nor "encrypt": ` +
				`correct it`)
		}
		k, err := parseKey(words[1])
		if err != nil {
			return nil, fmt.Errorf("the key after %q: %w: copy it again", words[0], err)
		}
		if words[0] == sendWord {
			send = append(send, k)
		} else {
			take = append(take, k)
		}
	}
	keys = slices.Concat(send, take)
	switch {
	case len(send) == 0:
		return nil, errors.New(`no line begins with "send": copy the file of another node of the cluster`)
	case len(send) > 1:
		return nil, fmt.Errorf(`it has %d lines that begin with "send": keep one, and write "take" `+
			`before the other key`, len(send))
	case len(keys) > maxKeys:
		return nil, fmt.Errorf(`it has %d lines that begin with "take": keep two`, len(take))
	case encrypt && keys[0] == Plain:
		return nil, errors.New(`it says "encrypt" and "send plain": send by a key first, or ` +
			`delete the line "encrypt"`)
	}
	keys[0].encrypt = encrypt
	for _, k := range keys {
		if k != Plain && (k.client != keys.Client() || k.caller != keys.OnlyCalls()) {
			return nil, fmt.Errorf("its keys are of several owners: keep those of one node")
		}
	}
	return keys, nil
}

// Print writes a key file that only its owner can read.
func (k Keys) Print(to *os.File) error {
	if info, err := to.Stat(); err == nil && info.Mode().IsRegular() {
		if err := to.Chmod(0o600); err != nil {
			return fmt.Errorf("key file %s: %w", to.Name(), err)
		}
	}
	_, err := to.WriteString(k.String())
	return err
}

// String returns the text of a key file.
func (k Keys) String() string {
	var b strings.Builder
	for i, key := range k {
		word := takeWord
		if i == 0 {
			word = sendWord
		}
		fmt.Fprintf(&b, "%s %v\n", word, key)
	}
	if len(k) > 0 && k[0].encrypt {
		fmt.Fprintln(&b, encryptWord)
	}
	return b.String()
}

// Client returns the client whose keys these are, or 0 if they are not of a single client.
func (k Keys) Client() paxos.NodeID {
	for _, key := range k {
		if key != Plain {
			return key.client
		}
	}
	return 0
}

// ForClient returns the keys that a client gets.
func (k Keys) ForClient(id paxos.NodeID) (Keys, error) {
	if c := k.Client(); c != 0 {
		return nil, fmt.Errorf("this is the key file of client %d: name the one with the cluster's key",
			c)
	}
	if k.OnlyCalls() {
		return nil, errors.New("this is the key file of callers: name that of a replica")
	}
	if id == 0 || id >= paxos.MaxNodes {
		return nil, fmt.Errorf("--id %d: no client has that node id, want 1 to %d", id,
			paxos.MaxNodes-1)
	}
	derived := make(Keys, len(k))
	for i, key := range k {
		derived[i] = key.ForClient(id)
	}
	return derived, nil
}

// Line names the line of a key by its index, as Heard does.
func (k Keys) Line(i int) string {
	switch {
	case k[i] == Plain:
		return PlainLine
	case i == 0:
		return sendWord
	case len(k) < maxKeys:
		return takeWord
	}
	return fmt.Sprintf("%s %d", takeWord, i)
}

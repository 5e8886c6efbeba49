package statefile

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
)

// IdentityEnding is the extension of the file of an identity.
const IdentityEnding = "identity"

// identityFile returns the name of an identity's file, and the owner that its content names.
func identityFile(identity uint64) (name, owner string) {
	digits := fmt.Sprintf("%016x", identity)
	return digits + "." + IdentityEnding, "id=0x" + digits
}

// KeepIdentity stores an identity in a state directory, which gives its acceptor the right to vote.
// Never give the same one twice: the acceptor could vote against its own promises.
func KeepIdentity(d Disk, dir string, identity uint64) error {
	name, owner := identityFile(identity)
	return Replace(d, dir, name, Writes(EncodeNumber(IdentityEnding, owner, 1)))
}

// HasIdentity reports whether a state directory has an intact file of an identity.
func HasIdentity(d Disk, dir string, identity uint64) (bool, error) {
	name, owner := identityFile(identity)
	path := filepath.Join(dir, name)
	data, err := Read(d, path)
	_, intact := DecodeNumber(IdentityEnding, owner, data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return intact, Unreadable(path, "its acceptor must not vote", err)
	}
	return intact, nil
}

// ParseBits parses an identity or a cluster id. It wants all 16 digits, so that it notices a
// truncated number.
func ParseBits(s string) (bits uint64, ok bool) {
	digits, found := strings.CutPrefix(s, "0x")
	bits, err := strconv.ParseUint(digits, 16, 64)
	return bits, found && err == nil && len(digits) == 16 && bits != 0
}

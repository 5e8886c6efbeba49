package seal

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"strconv"
	"strings"

	"wirepaxos/internal/aesgcm"
	"wirepaxos/paxos"
)

// Key is a cluster's key, one that authenticates a single client, or one that only makes calls. The
// zero Key is Plain.
type Key struct {
	client  paxos.NodeID // 0: the cluster's
	caller  bool         // see Keys.ForCallers
	secret  [32]byte
	encrypt bool // it is the key that sends, and its file has the line "encrypt"
}

// Plain is the pseudo-key for unauthenticated frames.
var Plain Key

// NewKey generates a random cluster key.
func NewKey() (k Key) {
	rand.Read(k.secret[:]) // never fails: crypto/rand aborts the process instead
	return k
}

// ForClient derives a client's key, which does not reveal the cluster's key. Plain stays plain.
func (k Key) ForClient(id paxos.NodeID) Key {
	if k == Plain {
		return k
	}
	derived := Key{client: id, encrypt: k.encrypt}
	label := "wirepaxos client " + strconv.Itoa(int(id))
	copy(derived.secret[:], k.derive(label, len(derived.secret)))
	return derived
}

// derive returns n bytes of HKDF-Expand with SHA-256 (RFC 5869). A secret is random, so there is no
// HKDF-Extract.
func (k *Key) derive(info string, n int) []byte {
	b, err := hkdf.Expand(sha256.New, k.secret[:], info, n)
	if err != nil {
		panic(fmt.Sprintf("seal: %v", err)) // it asks for more than 8,160 bytes
	}
	return b
}

// sender identifies one incarnation of a node. Each has its own derived keys.
type sender struct {
	cluster     paxos.Cluster
	group       paxos.Group
	node        paxos.NodeID
	incarnation paxos.Incarnation
}

// deriver derives all senders' ciphers from one key, by HKDF-Expand like derive. It caches the HMAC
// state, because an attacker can force a derivation with every frame by claiming a new incarnation.
type deriver struct {
	mac  hash.Hash // HMAC under the key
	info [64]byte
	sum  [sha256.Size]byte
}

// deriverFor returns the deriver for frames under the key of owner: a client, or 0 for the cluster.
// It returns nil if k is not that key and cannot derive it.
func (k Key) deriverFor(owner paxos.NodeID) *deriver {
	if owner != 0 && k.client == 0 {
		k = k.ForClient(owner)
	}
	if k == Plain || k.client != owner {
		return nil
	}
	return &deriver{mac: hmac.New(sha256.New, k.secret[:])}
}

// cipherOf returns the first cipher for the frames of a sender.
func (m *deriver) cipherOf(s *sender) cipher.AEAD { return m.expand(m.infoOf(s)) }

// renewedCipher returns the cipher for a later phase of a sender's stream.
func (m *deriver) renewedCipher(s *sender, p phase) cipher.AEAD {
	info := binary.LittleEndian.AppendUint32(m.infoOf(s), p.stream)
	return m.expand(binary.LittleEndian.AppendUint64(info, p.upper))
}

func (m *deriver) infoOf(s *sender) []byte {
	info := append(m.info[:0], "wirepaxos frames"...)
	info = binary.LittleEndian.AppendUint64(info, uint64(s.cluster))
	info = binary.LittleEndian.AppendUint64(info, uint64(s.incarnation))
	info = binary.LittleEndian.AppendUint16(info, uint16(s.group))
	return append(info, uint8(s.node))
}

func (m *deriver) expand(info []byte) cipher.AEAD {
	m.mac.Reset()
	m.mac.Write(append(info, 1)) // HKDF ends its first block with 1
	return aesgcm.New(m.mac.Sum(m.sum[:0])[:16])
}

// PlainLine names the line of a key file that accepts unauthenticated frames.
const PlainLine = "plain"

const (
	clusterWord = "cluster"
	clientWord  = "client"
	callerWord  = "caller"
)

// String returns the key as a key file has it.
func (k Key) String() string {
	switch {
	case k == Plain:
		return PlainLine
	case k.caller:
		return callerWord + ":" + hex.EncodeToString(k.secret[:])
	case k.client == 0:
		return clusterWord + ":" + hex.EncodeToString(k.secret[:])
	}
	return fmt.Sprintf("%s%d:%x", clientWord, k.client, k.secret)
}

// parseKey is the reverse of String.
func parseKey(text string) (k Key, err error) {
	if text == PlainLine {
		return Plain, nil
	}
	kind, digits, _ := strings.Cut(text, ":")
	k.caller = kind == callerWord
	if id, isClient := strings.CutPrefix(kind, clientWord); isClient {
		n, err := strconv.ParseUint(id, 10, 8)
		if err != nil || n == 0 || n >= paxos.MaxNodes {
			return k, fmt.Errorf("%q names no client", kind)
		}
		k.client = paxos.NodeID(n)
	} else if kind != clusterWord && !k.caller {
		return k, fmt.Errorf("a key begins with %q, %q or %q, or is the word %q", clusterWord+":",
			callerWord+":", clientWord, PlainLine)
	}
	secret, err := hex.DecodeString(digits)
	if err != nil || len(secret) != len(k.secret) || [32]byte(secret) == Plain.secret {
		return k, fmt.Errorf("the %s key does not have the %d digits that were printed", kind,
			2*len(k.secret))
	}
	k.secret = [32]byte(secret)
	return k, nil
}

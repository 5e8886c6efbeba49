//go:build linux

package ethtool

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/safchain/ethtool"
	"golang.org/x/sys/unix"
)

// FeatureState is the state of an offload.
type FeatureState = ethtool.FeatureState

// The kernel's names of the offloads that join received packets in the NIC.
const (
	LRO         = "rx-lro"
	HardwareGRO = "rx-gro-hw"
)

const (
	featureSet = 4  // ETH_SS_FEATURES
	nameBytes  = 32 // ETH_GSTRING_LEN
	blockBits  = 32 // features in one block of a request
)

// setInfo is struct ethtool_sset_info for one set of strings.
type setInfo struct {
	Command uint32
	_       uint32
	Sets    uint64
	Count   uint32
}

// newRequest returns a request that begins with some words, followed by space for the answer.
func newRequest(space int, words ...uint32) []byte {
	var b []byte
	for _, word := range words {
		b = binary.NativeEndian.AppendUint32(b, word)
	}
	return append(b, make([]byte, space)...)
}

// featureNames returns the name of each feature's bit. Unused bits have none.
func featureNames(name string) (names []string, err error) {
	info, err := exchange(name, setInfo{Command: unix.ETHTOOL_GSSET_INFO, Sets: 1 << featureSet})
	if err != nil {
		return nil, err
	}
	space := int(info.Count) * nameBytes // the count is a constant of the kernel
	b := newRequest(space, unix.ETHTOOL_GSTRINGS, featureSet, info.Count)
	if err := Request(name, b); err != nil {
		return nil, err
	}
	for text := range slices.Chunk(b[len(b)-space:], nameBytes) {
		names = append(names, unix.ByteSliceToString(text))
	}
	return names, nil
}

func blocksFor(names []string) int { return (len(names) + blockBits - 1) / blockBits }

// Features is `ethtool -k`, with the kernel's names.
func Features(name string) (map[string]FeatureState, error) {
	names, err := featureNames(name)
	if err != nil {
		return nil, err
	}
	blocks := make([]struct{ Available, Requested, Active, NeverChanged uint32 }, blocksFor(names))
	space := binary.Size(blocks)
	b := newRequest(space, unix.ETHTOOL_GFEATURES, uint32(len(blocks)))
	if err := Request(name, b); err != nil {
		return nil, err
	}
	if _, err := binary.Decode(b[len(b)-space:], binary.NativeEndian, blocks); err != nil {
		return nil, err
	}
	all := map[string]FeatureState{}
	for bit, feature := range names {
		block := blocks[bit/blockBits]
		isSet := func(word uint32) bool { return word&(1<<(bit%blockBits)) != 0 }
		all[feature] = FeatureState{
			Available: isSet(block.Available), Requested: isSet(block.Requested),
			Active: isSet(block.Active), NeverChanged: isSet(block.NeverChanged)}
	}
	delete(all, "")
	return all, nil
}

// SetFeatures is `ethtool -K`. The kernel ignores a feature that cannot be changed.
func SetFeatures(name string, features map[string]bool) error {
	names, err := featureNames(name)
	if err != nil {
		return err
	}
	blocks := make([]struct{ Valid, Requested uint32 }, blocksFor(names))
	for feature, on := range features {
		bit := slices.Index(names, feature)
		if bit < 0 {
			return fmt.Errorf("the kernel has no feature %q", feature)
		}
		block := &blocks[bit/blockBits]
		block.Valid |= 1 << (bit % blockBits)
		if on {
			block.Requested |= 1 << (bit % blockBits)
		}
	}
	head := newRequest(0, unix.ETHTOOL_SFEATURES, uint32(len(blocks)))
	b, err := binary.Append(head, binary.NativeEndian, blocks)
	if err != nil {
		return err
	}
	return Request(name, b)
}

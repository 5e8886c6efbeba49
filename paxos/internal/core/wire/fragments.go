package wire

// A batch too large for a frame travels in fragments: messages that each carry some of its bytes,
// their offset and the batch's length. PROTOCOL.md, "Fragments".
//
// The receiver reassembles fragments by key: instance and ballot for a proposed value, whoever sent
// it; client, generation, sequence and node for a submitted one. That is safe because fragments
// with one key are parts of the same bytes:
//
//   - A ballot has only one value per instance (L1). Its proposer sends only fragments of that
//     value, and an acceptor repeats only complete values.
//   - A client always sends the same value for a sequence. Only Oldest in the header may advance.
//     The header is within the first fragment, so the result has one version of it, and each is
//     valid.

const (
	// MaxValueBytes is the largest value that a cluster can be configured to take.
	MaxValueBytes = 1 << 16

	// FragmentUnit divides the offset of every fragment, and the length of all but a value's last.
	// So fragments from nodes with different MTUs fit together.
	FragmentUnit = 64
)

// LargestBatch returns the length of the largest batch: a full Accept, or one value of the maximum
// size with a timestamp.
func LargestBatch(mtu, maxValue int) int {
	return max(Capacity(KindAccept, mtu), TimeSize+ValueHeaderSize+min(maxValue, MaxValueBytes))
}

// LargestValue is the size of the largest value of a cluster. maxValue is the configured one; 0
// stands for what fits a frame.
func LargestValue(mtu, maxValue int) int {
	if maxValue == 0 {
		return MaxValue(mtu)
	}
	return min(maxValue, MaxValueBytes)
}

// StoredValue returns the maxValue with which a role can hold the cluster's values, and batches of
// longBatch bytes too.
func StoredValue(mtu, maxValue, longBatch int) int {
	if longBatch > LargestBatch(mtu, maxValue) {
		return longBatch
	}
	return maxValue
}

// MinPeerMTU returns the shortest frame length that a peer may fragment values for. With a
// configured maxValue, its frames may be shorter than ours.
func MinPeerMTU(mtu, maxValue int) int {
	if maxValue == 0 {
		return mtu
	}
	return MinMTU
}

// FrameCount is the number of messages, one a frame, that carry a batch of length bytes.
func FrameCount(kind Kind, mtu, length int) int {
	return FragmentCount(length, Capacity(kind, mtu))
}

// FragmentCount is the number of messages that carry a batch, if each has space for capacity bytes.
func FragmentCount(length, capacity int) int {
	if length <= capacity {
		return 1
	}
	capacity &^= FragmentUnit - 1
	return (length + capacity - 1) / capacity
}

// FragmentSize is the length of all but the last of the n fragments of a batch. They are as equal
// as possible, so that a port can send the frames of many values in one GSO batch.
func FragmentSize(length, n int) int {
	return ((length+n-1)/n + FragmentUnit - 1) &^ (FragmentUnit - 1)
}

// FirstFragment returns which of n fragments an attempt sends first; the others follow cyclically.
// Attempt 0 starts at fragment 0. A queue on the path that holds fewer than n drops the end of each
// attempt, so retries must start elsewhere.
func FirstFragment(n int, try uint64) int {
	return int(try * 0x9e3779b1 & 0xffffffff * uint64(n) >> 32)
}

// AcceptFrames is the number of frames that carry a value of size bytes to each acceptor and
// learner, if it is alone in its instance.
func AcceptFrames(mtu, size int) int { return FrameCount(KindAccept, mtu, ValueHeaderSize+size) }

// SubmitFrames is the number of frames that carry a value of size bytes to a proposer.
func SubmitFrames(mtu, size int) int {
	return FrameCount(KindSubmitPart, mtu, ValueHeaderSize+size)
}

// IsWhole reports whether m carries all of its value.
func IsWhole(m *Message) bool { return m.Offset == 0 && int(m.Total) == len(m.Data) }

package wire

// The mark of a run is a batch of two values in the form of a ValueLevel: runTag, and the run's id.
// Learners of release 0.11.0 ignore it, since a ValueLevel counts only if it is alone.

// RunBatchSize is the length of that batch.
const RunBatchSize = 2 * LevelBatchSize

const runTag = 0x6e7572 // "run"

// FlagRun, in a Heartbeat, says that the log has the mark of the present run. PROTOCOL.md, "Runs".
const FlagRun = FlagPlain

// PutRunBatch writes the mark of a run to b, which has RunBatchSize bytes.
func PutRunBatch(b []byte, run uint64) {
	PutLevelBatch(b, LevelOf(runTag))
	PutLevelBatch(b[LevelBatchSize:], LevelOf(run))
}

// RunIn returns the run that a batch marks. ok is false for any other batch.
func RunIn(batch []byte) (run uint64, ok bool) {
	if len(batch) != RunBatchSize {
		return 0, false
	}
	tag, hasTag := LevelIn(batch[:LevelBatchSize])
	id, hasID := LevelIn(batch[LevelBatchSize:])
	return LevelBits(id), hasTag && hasID && LevelBits(tag) == runTag
}

package wire

import "strconv"

// Level is a feature level (cluster version), which selects the rules for applying the log. It has
// one number for this library and one for the application. PROTOCOL.md, "Level", has the rules U1
// to U4, and why replicas never differ.
type Level struct {
	Library     uint32 `json:"library"`
	Application uint32 `json:"application"`
}

// LibraryLevel is the highest feature level of this library. A change in how learners apply an
// entry, or a format on disk that the last release cannot read, takes the next number. It has
// effect only once Learner.Level has reached it.
const LibraryLevel = 10

// LevelRoster is the library level from which the log may hold a Roster.
const LevelRoster = 2

// LevelCommands is the library level from which replicas apply only the values of sessions for
// commands. From it on a checkpoint may also leave the application's state to its database.
const LevelCommands = 3

// LevelCalls is the library level from which replicas apply the calls of remote clients.
const LevelCalls = 4

// LevelLongBatches is the library level from which a batch of several values may exceed a packet.
const LevelLongBatches = 5

// LevelEviction is the library level from which a full session table evicts the sessions of a
// node's earlier start, and those that are idle by the replicated clock.
const LevelEviction = 6

// LevelLongTicks is the library level from which a replica's tick may call Expire several times.
const LevelLongTicks = 7

// LevelPartsExpire is the library level from which replicas drop the parts of an unfinished command
// by the replicated clock.
const LevelPartsExpire = 8

// LevelParity is the library level from which checkpoint files have parity.
const LevelParity = 9

// LevelEmptyTail is the library level from which the instances between a membership change and its
// taking effect are empty, whatever was accepted in them.
const LevelEmptyTail = 9

// LevelStreams is the library level from which replicas apply the calls of a stream, in its order.
const LevelStreams = 9

// LevelXXH3 is the library level from which the running hash and commit records use XXH3.
const LevelXXH3 = 9

// LevelEvents is the library level from which all replicas count the events of a state machine.
const LevelEvents = 9

// LevelLongCalls is the library level from which a value with calls may exceed a packet.
const LevelLongCalls = 10

// LevelRuns is the library level from which learners take the mark of a run, and a snapshot may
// have events.
const LevelRuns = 10

// LevelNames is the library level from which a stream may have a name.
const LevelNames = 10

// AnyLevel, as a component of a Level, means that every feature level is supported. It is for a
// learner that has no application or only forwards values.
const AnyLevel uint32 = 1<<32 - 1

func (l Level) String() string {
	return strconv.Itoa(int(l.Library)) + " (library), " + strconv.Itoa(int(l.Application)) +
		" (application)"
}

// MaxLevel returns the component-wise maximum.
func MaxLevel(l Level, o Level) Level {
	return Level{max(l.Library, o.Library), max(l.Application, o.Application)}
}

// MinLevel returns the component-wise minimum.
func MinLevel(l Level, o Level) Level {
	return Level{min(l.Library, o.Library), min(l.Application, o.Application)}
}

// Covers reports whether l is at least o in both components.
func Covers(l Level, o Level) bool { return MaxLevel(l, o) == l }

// LevelBits encodes a feature level for the wire and the disk, with Application in the upper half.
func LevelBits(l Level) uint64 { return uint64(l.Library) | uint64(l.Application)<<32 }

// LevelOf is the inverse of LevelBits.
func LevelOf(bits uint64) Level { return Level{uint32(bits), uint32(bits >> 32)} }

// LevelBatchSize is the length of a batch that raises the feature level: one ValueLevel.
const (
	levelSize      = 8
	LevelBatchSize = ValueHeaderSize + levelSize
)

// PutLevelBatch writes a feature-level upgrade to b, which has LevelBatchSize bytes.
func PutLevelBatch(b []byte, l Level) {
	var data [levelSize]byte
	le.PutUint64(data[:], LevelBits(l))
	PutValue(b, 0, &Value{Data: data[:]})
}

// LevelIn returns the feature level that a batch upgrades to. ok is false for any other batch.
func LevelIn(batch []byte) (l Level, ok bool) {
	if len(batch) != LevelBatchSize || le.Uint64(batch) != levelSize || le.Uint64(batch[8:]) != 0 ||
		le.Uint64(batch[16:]) != 0 {
		return l, false
	}
	return LevelOf(le.Uint64(batch[ValueHeaderSize:])), true
}

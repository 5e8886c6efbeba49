package store

// A command's name is looked up twice by each replica and once by the server, and with a map that
// costs as much as a SET. So common names of up to eight letters are looked up as integers.

// letters packs an ASCII name into an integer in lower case, or returns 0 if it is too long. A name
// with other characters never collides with one of letters.
func letters(word []byte) (n uint64) {
	if len(word) > 8 {
		return 0
	}
	for _, b := range word {
		n = n<<8 | uint64(b|('a'-'A'))
	}
	return n
}

// byLetters is a hash table that is never full. An entry without letters is free.
var byLetters [1 << 8]struct {
	letters uint64
	command commonCommand
}

// bucketOf returns the index of a name in byLetters, or of a free bucket.
func bucketOf(letters uint64) uint8 {
	at := uint8(letters * 0x9e3779b97f4a7c15 >> 56)
	for byLetters[at].letters != letters && byLetters[at].letters != 0 {
		at++
	}
	return at
}

// noteLetters adds a command whose name has only letters.
func noteLetters(c commonCommand) {
	if n := letters([]byte(c.Name)); n != 0 {
		entry := &byLetters[bucketOf(n)]
		entry.letters, entry.command = n, c
	}
}

// fastLookup finds a common command, ignoring case. On a miss the caller must try the map.
func fastLookup(name []byte) commonCommand { return byLetters[bucketOf(letters(name))].command }

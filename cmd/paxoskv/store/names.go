package store

// Each replica looks up the name of a command twice, and the server once more. With a map that took
// as long as a SET's own work. So common commands of up to eight letters are found by a number.

// letters returns a word of ASCII letters in lower case, a byte each, or 0 if it is too long.
// Any other word gives no result of such a word.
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

// placeOf returns where a word is in byLetters, or else a free place.
func placeOf(letters uint64) uint8 {
	at := uint8(letters * 0x9e3779b97f4a7c15 >> 56)
	for byLetters[at].letters != letters && byLetters[at].letters != 0 {
		at++
	}
	return at
}

// noteLetters adds a command whose name has only letters.
func noteLetters(c commonCommand) {
	if n := letters([]byte(c.Name)); n != 0 {
		entry := &byLetters[placeOf(n)]
		entry.letters, entry.command = n, c
	}
}

// quickly returns the command of a name in any case. If it returns none, a map may have one.
func quickly(name []byte) commonCommand { return byLetters[placeOf(letters(name))].command }

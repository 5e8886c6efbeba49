package crc32c

import "testing"

// A processor that folds also tests the code of those that cannot.
func TestUpdateWithoutFolding(t *testing.T) {
	defer func(was bool) { folds = was }(folds)
	folds = false
	TestUpdateMatchesStandardLibrary(t)
}

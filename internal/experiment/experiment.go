// Package experiment derives the cluster id of --experiment from that of the cluster file.
package experiment

import (
	"strconv"

	"github.com/cespare/xxhash/v2"
)

// ID returns the id of the experiment that is made from a cluster. It does not allocate.
func ID(cluster uint64) uint64 {
	var text [len("experiment ") + 20]byte
	return xxhash.Sum64(strconv.AppendUint(append(text[:0], "experiment "...), cluster, 10)) | 1
}

package sys

import (
	"os"
	"strconv"
	"strings"
)

// CPUTicks returns the CPU time of this machine since its boot, and the part of it that a
// hypervisor gave to others (proc(5), /proc/stat). Both are zero if the kernel does not show them.
func CPUTicks() (total, steal uint64) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0
	}
	line, _, _ := strings.Cut(string(text), "\n")
	const stealField = 8 // the guest times after it are part of the others
	for i, word := range strings.Fields(line) {
		n, err := strconv.ParseUint(word, 10, 64)
		if err != nil || i > stealField {
			continue
		}
		total += n
		if i == stealField {
			steal = n
		}
	}
	return total, steal
}

// Package splitmix is the generator SplitMix64 (Steele, Lea, Flood, "Fast Splittable Pseudorandom
// Number Generators", 2014). Recorded seeds depend on its exact numbers.
package splitmix

// Golden is the increment of the state.
const Golden = 0x9e3779b97f4a7c15

// Mix is the output function.
func Mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Next advances a state and returns its next 64 bits.
func Next(state *uint64) uint64 {
	*state += Golden
	return Mix(*state)
}

// Seed derives a state from a name, by FNV-1a.
func Seed(name string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(name) {
		h = (h ^ uint64(name[i])) * 1099511628211
	}
	return h
}

package crc32c

// Combine returns Update(first, data) for data of n bytes, given second = Update(0, data).
func Combine(first, second uint32, n uint16) uint32 {
	return multiply(multiply(first, powers[0][n&0xff]), powers[1][n>>8]) ^ second
}

// powers[0][k] is x^(8k) and powers[1][k] is x^(2048k), modulo the polynomial.
var powers = makePowers()

func makePowers() (t [2][256]uint32) {
	const one = 1 << 31 // bits are reflected
	step := uint32(one >> 8)
	for i := range t {
		power := uint32(one)
		for k := range t[i] {
			t[i][k], power = power, multiply(power, step)
		}
		step = power
	}
	return t
}

// multiply multiplies two polynomials modulo Castagnoli's. An integer multiplication is carry-less
// if only every fourth bit is set, and the carries in between are masked out.
func multiply(a, b uint32) uint32 {
	const m = 0x1111111111111111
	a0, a1, a2, a3 := uint64(a)&m, uint64(a)&(m<<1), uint64(a)&(m<<2), uint64(a)&(m<<3)
	b0, b1, b2, b3 := uint64(b)&m, uint64(b)&(m<<1), uint64(b)&(m<<2), uint64(b)&(m<<3)
	product := (a0*b0^a1*b3^a2*b2^a3*b1)&m | (a0*b1^a1*b0^a2*b3^a3*b2)&(m<<1) |
		(a0*b2^a1*b1^a2*b0^a3*b3)&(m<<2) | (a0*b3^a1*b2^a2*b1^a3*b0)&(m<<3)
	high := uint32(product << 1) // bits are reflected
	for range 4 {
		high = castagnoli[byte(high)] ^ high>>8
	}
	return high ^ uint32(product>>31)
}

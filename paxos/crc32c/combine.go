package crc32c

import "hash/crc32"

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

// multiply multiplies two polynomials modulo Castagnoli's.
func multiply(a, b uint32) (product uint32) {
	for range 32 {
		product ^= b & -(a >> 31)
		a, b = a<<1, b>>1^crc32.Castagnoli&-(b&1)
	}
	return product
}

#include "textflag.h"

// FOUR_WORDS adds the 32 bytes at an offset to the check.
#define FOUR_WORDS(at) \
	CRC32Q (at+0)(SI), AX  \
	CRC32Q (at+8)(SI), AX  \
	CRC32Q (at+16)(SI), AX \
	CRC32Q (at+24)(SI), AX

// func update(crc uint32, data []byte, shifts *shiftTable) uint32
//
// AX is the check so far, SI points at the next byte, CX counts the bytes left.
TEXT ·update(SB), NOSPLIT, $0-44
	MOVL crc+0(FP), AX
	MOVQ data_base+8(FP), SI
	MOVQ data_len+16(FP), CX
	MOVQ shifts+32(FP), DI
	NOTL AX

	// For shorter data the multiplications cost more than the lanes save.
	CMPQ CX, $96
	JB   words

lanes:
	// R8 is the words of a lane: (CX/8 - 1) / 3, at most 62. One word remains after the lanes.
	// Multiplying by 43691 and shifting by 17 divides by 3, exactly up to 131,070.
	MOVQ    CX, R8
	SHRQ    $3, R8
	MOVQ    $62, R9
	CMPQ    R8, $187
	JAE     cut
	DECQ    R8
	IMUL3Q  $43691, R8, R9
	SHRQ    $17, R9

cut:
	MOVQ R9, R8

	// R10, R11 and R12 point at the ends of the lanes. R9 counts up to 0.
	LEAQ (SI)(R8*8), R10
	LEAQ (R10)(R8*8), R11
	LEAQ (R11)(R8*8), R12
	NEGQ R9
	XORL BX, BX
	XORL DX, DX

lane:
	CRC32Q (R10)(R9*8), AX
	CRC32Q (R11)(R9*8), BX
	CRC32Q (R12)(R9*8), DX
	INCQ   R9
	JNZ    lane

	// Shift the first check over two lanes and a word, the second over one lane and a word. Add
	// both to the word after the lanes, and that to the third check.
	MOVL      4(DI)(R8*8), R9
	MOVQ      R9, X0
	MOVQ      AX, X1
	PCLMULQDQ $0, X0, X1
	MOVL      4(DI)(R8*4), R9
	MOVQ      R9, X2
	MOVQ      BX, X3
	PCLMULQDQ $0, X2, X3
	PXOR      X3, X1
	MOVQ      X1, BX
	XORQ      (R12), BX
	MOVL      DX, AX
	CRC32Q    BX, AX

	// The lanes and the word after them took 24*R8 + 8 bytes.
	LEAQ 8(R12), SI
	LEAQ (R8)(R8*2), R8
	SHLQ $3, R8
	SUBQ R8, CX
	SUBQ $8, CX
	CMPQ CX, $96
	JAE  lanes

words:
	// Fewer than 96 bytes are left. Each bit of CX stands for a run of them.
	TESTQ $64, CX
	JZ    four
	FOUR_WORDS(0)
	FOUR_WORDS(32)
	ADDQ  $64, SI

four:
	TESTQ $32, CX
	JZ    two
	FOUR_WORDS(0)
	ADDQ  $32, SI

two:
	TESTQ  $16, CX
	JZ     one
	CRC32Q (SI), AX
	CRC32Q 8(SI), AX
	ADDQ   $16, SI

one:
	TESTQ  $8, CX
	JZ     rest
	CRC32Q (SI), AX
	ADDQ   $8, SI

rest:
	TESTQ $4, CX
	JZ    pair
	CRC32L (SI), AX
	ADDQ  $4, SI

pair:
	TESTQ $2, CX
	JZ    single
	CRC32W (SI), AX
	ADDQ  $2, SI

single:
	TESTQ $1, CX
	JZ    done
	CRC32B (SI), AX

done:
	NOTL AX
	MOVL AX, ret+40(FP)
	RET

//go:build amd64 && !purego

#include "textflag.h"

#define SCHEDULE 240 // bytes
#define LAST 224     // offset of the last round key

// A run is 16 blocks, two in each of Y0 to Y7: enough to keep two AES units busy.
#define EACH(OP) \
	OP(0, Y0)   \
	OP(32, Y1)  \
	OP(64, Y2)  \
	OP(96, Y3)  \
	OP(128, Y4) \
	OP(160, Y5) \
	OP(192, Y6) \
	OP(224, Y7)

// Y8 is a round key, Y9 the sum of the last round keys, and Y10 the next two counters as
// numbers. Y11 is their step and Y12 their byte order. The counter blocks of a run are the
// same for all keys, and are kept at BX.

#define COUNT(AT, Y) \
	VPSHUFB Y12, Y10, Y \
	VMOVDQU Y, AT(BX)   \
	VPADDQ  Y11, Y10, Y10

// The last round of AES ends with an XOR of its key. START adds these keys all at once, so
// that FINISH can use that XOR to add a keystream to the data.
#define START(AT, Y) \
	VPXOR   AT(SI), Y9, Y \
	VMOVDQU Y, AT(DI)

#define FINISH(AT, Y) \
	VAESENCLAST AT(DI), Y, Y \
	VMOVDQU     Y, AT(DI)

#define WHITEN(AT, Y) VPXOR AT(BX), Y8, Y
#define ENCRYPT(AT, Y) VAESENC Y8, Y, Y

#define ROUND(OP, I) \
	VBROADCASTI128 (I*16)(AX), Y8 \
	EACH(OP)

// A counter is a number in the low half of a lane, and becomes the big-endian end of a
// block. An offset has 64 bits, so the counter never carries into the other half.
DATA order<>+0(SB)/8, $0x8080808080808080
DATA order<>+8(SB)/8, $0x0001020304050607
GLOBL order<>(SB), RODATA|NOPTR, $16

DATA lanes<>+16(SB)/8, $1
GLOBL lanes<>(SB), RODATA|NOPTR, $32

DATA step<>+0(SB)/8, $2
GLOBL step<>(SB), RODATA|NOPTR, $8

// func xorRuns(dst, src *byte, runs int, keys []schedule, block uint64)
// Requires: AVX2, VAES
TEXT ·xorRuns(SB), 0, $288-56
	MOVQ           dst+0(FP), DI
	MOVQ           src+8(FP), SI
	MOVQ           runs+16(FP), CX
	MOVQ           keys_base+24(FP), R8
	MOVQ           keys_len+32(FP), R9
	MOVQ           block+48(FP), AX
	IMULQ          $SCHEDULE, R9
	ADDQ           R8, R9                // the end of the keys
	LEAQ           31(SP), BX
	ANDQ           $~31, BX              // so that no load crosses a cache line
	VMOVQ          AX, X10
	VPBROADCASTQ   X10, Y10
	VPADDQ         lanes<>(SB), Y10, Y10
	VPBROADCASTQ   step<>(SB), Y11
	VBROADCASTI128 order<>(SB), Y12
	VPXOR          Y9, Y9, Y9
	MOVQ           R8, AX

sum:
	VBROADCASTI128 LAST(AX), Y8
	VPXOR          Y8, Y9, Y9
	ADDQ           $SCHEDULE, AX
	CMPQ           AX, R9
	JNE            sum

run:
	EACH(COUNT)
	EACH(START)
	MOVQ R8, AX

key:
	ROUND(WHITEN, 0)
	ROUND(ENCRYPT, 1)
	ROUND(ENCRYPT, 2)
	ROUND(ENCRYPT, 3)
	ROUND(ENCRYPT, 4)
	ROUND(ENCRYPT, 5)
	ROUND(ENCRYPT, 6)
	ROUND(ENCRYPT, 7)
	ROUND(ENCRYPT, 8)
	ROUND(ENCRYPT, 9)
	ROUND(ENCRYPT, 10)
	ROUND(ENCRYPT, 11)
	ROUND(ENCRYPT, 12)
	ROUND(ENCRYPT, 13)
	EACH(FINISH)
	ADDQ $SCHEDULE, AX
	CMPQ AX, R9
	JNE  key

	ADDQ $256, SI
	ADDQ $256, DI
	DECQ CX
	JNZ  run

	VZEROALL // the registers hold key material
	RET

// NEXT turns round key I-2 in OLD into round key I. Each of its words is the sum of the
// words of OLD up to there, and of one word that is derived from round key I-1 in NEW.
#define NEXT(I, OLD, NEW, RCON, WORD) \
	VAESKEYGENASSIST $RCON, NEW, X2 \
	VPSHUFD          $WORD, X2, X2  \
	VPSLLDQ          $4, OLD, X3    \
	VPXOR            X3, OLD, OLD   \
	VPSLLDQ          $8, OLD, X3    \
	VPXOR            X3, OLD, OLD   \
	VPXOR            X2, OLD, OLD   \
	VMOVDQU          OLD, (I*16)(DI)

// Even round keys take the last word substituted and rotated, odd ones only substituted.
#define EVEN(I, RCON) NEXT(I, X0, X1, RCON, 0xff)
#define ODD(I) NEXT(I, X1, X0, 0, 0xaa)

// func expand(s *schedule, key *[32]byte)
// Requires: AES, AVX
TEXT ·expand(SB), NOSPLIT, $0-16
	MOVQ    s+0(FP), DI
	MOVQ    key+8(FP), SI
	VMOVDQU (SI), X0
	VMOVDQU 16(SI), X1
	VMOVDQU X0, (DI)
	VMOVDQU X1, 16(DI)
	EVEN(2, 0x01)
	ODD(3)
	EVEN(4, 0x02)
	ODD(5)
	EVEN(6, 0x04)
	ODD(7)
	EVEN(8, 0x08)
	ODD(9)
	EVEN(10, 0x10)
	ODD(11)
	EVEN(12, 0x20)
	ODD(13)
	EVEN(14, 0x40)
	VZEROALL
	RET

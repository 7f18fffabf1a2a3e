//go:build amd64 && !purego

#include "textflag.h"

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

// The first two of the 14 rounds are shared. A window is 256 blocks whose counters differ
// only in the last byte. After round 1, that byte has reached one column of the state,
// which otherwise depends on bytes 0, 5 and 10 alone. Round 2 is bytewise and then linear.
// So with P for the state after it, and windows v and w that agree in those three bytes:
//
//	P(w+i) = P(v+i) XOR P(v) XOR P(w)
//
// The table at BX has P(v+i) for the first window. Its index DX is the public position.

// Y8 is a round key, Y9 is P(v) XOR P(w), and Y10 has two counters as numbers. Y11 is their
// step, Y12 their byte order, and Y13 to Y15 are the first three round keys.

#define BEGIN(Y) \
	VPSHUFB Y12, Y10, Y \
	VPXOR   Y13, Y, Y   \
	VAESENC Y14, Y, Y   \
	VAESENC Y15, Y, Y

#define FILL(AT, Y) \
	BEGIN(Y)                \
	VMOVDQU Y, AT(BX)(DX*1) \
	VPADDQ  Y11, Y10, Y10

#define RESUME(AT, Y) VPXOR AT(BX)(DX*1), Y9, Y

#define ENCRYPT(AT, Y) VAESENC Y8, Y, Y

#define FINISH(AT, Y) \
	VAESENCLAST Y8, Y, Y     \
	VPXOR       AT(SI), Y, Y \
	VMOVDQU     Y, AT(DI)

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

// func xorRuns(dst, src *byte, runs int, key *schedule, off uint64, scratch *table)
// Requires: AVX2, VAES
TEXT ·xorRuns(SB), NOSPLIT, $0-48
	MOVQ           dst+0(FP), DI
	MOVQ           src+8(FP), SI
	MOVQ           runs+16(FP), CX
	MOVQ           key+24(FP), AX
	MOVQ           off+32(FP), R8
	MOVQ           scratch+40(FP), BX
	MOVQ           R8, R9
	ANDQ           $4095, R9             // the position in the window
	SUBQ           R9, R8
	SHRQ           $4, R8                // the counter at its start
	VMOVQ          R8, X10
	VPBROADCASTQ   X10, Y10
	VPADDQ         lanes<>(SB), Y10, Y10
	VPBROADCASTQ   step<>(SB), Y11
	VBROADCASTI128 order<>(SB), Y12
	VBROADCASTI128 0(AX), Y13
	VBROADCASTI128 16(AX), Y14
	VBROADCASTI128 32(AX), Y15
	XORQ           DX, DX

fill:
	EACH(FILL)
	ADDQ $256, DX
	ANDQ $4095, DX
	JNZ  fill
	MOVQ R9, DX

window:
	VMOVQ          R8, X10
	VPBROADCASTQ   X10, Y10
	BEGIN(Y9)
	VBROADCASTI128 (BX), Y8
	VPXOR          Y8, Y9, Y9
	ADDQ           $256, R8

run:
	EACH(RESUME)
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
	ROUND(FINISH, 14)
	DECQ CX
	JZ   done
	ADDQ $256, SI
	ADDQ $256, DI
	ADDQ $256, DX
	ANDQ $4095, DX
	JNZ  run
	JMP  window

done:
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

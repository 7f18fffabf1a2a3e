//go:build amd64 && !purego

#include "textflag.h"
#include "constants_amd64.h"

// Each of two inputs has its state in S (words A, B, E, F) and T (C, D, G, H) and four
// words of its schedule in each of M0 to M3. X0 and X7 are scratch of both.

// ROUNDS does four rounds with the words of the schedule in M and the constants at K(AX).
#define ROUNDS(K, M, S, T) \
	VPADDD      K(AX), M, X0   \
	SHA256RNDS2 X0, S, T       \
	PSHUFD      $0x0e, X0, X0  \
	SHA256RNDS2 X0, T, S

// SCHEDULE finishes the words of the schedule in NEXT with those in M and, before them, in
// PREV.
#define SCHEDULE(M, PREV, NEXT) \
	VMOVDQA    M, X7           \
	PALIGNR    $4, PREV, X7    \
	PADDD      X7, NEXT        \
	SHA256MSG2 M, NEXT

#define LOAD(OFFSET, P, M) \
	VMOVDQU OFFSET(P), M       \
	PSHUFB  X14, M

// START reads the state of a hash that begins; FINISH writes the hash.
#define START(S, T) \
	VMOVDQU initial<>+0(SB), S  \
	VMOVDQU initial<>+16(SB), T \
	PSHUFD  $0xb1, S, S        \
	PSHUFD  $0x1b, T, T        \
	VMOVDQA S, X7              \
	PALIGNR $8, T, S           \
	PBLENDW $0xf0, X7, T

#define FINISH(OUT, S, T) \
	PSHUFD  $0x1b, S, S        \
	PSHUFD  $0xb1, T, T        \
	VMOVDQA S, X7              \
	PBLENDW $0xf0, T, S        \
	PALIGNR $8, X7, T          \
	PSHUFB  X14, S             \
	PSHUFB  X14, T             \
	VMOVDQU S, (OUT)           \
	VMOVDQU T, 16(OUT)

// func sumTwo(outA, outB *[32]byte, a, b *byte, blocks int)
// Requires: AVX, SHA, SSE4.1, SSSE3
TEXT ·sumTwo(SB), NOSPLIT, $64-40
	MOVQ    outA+0(FP), DI
	MOVQ    outB+8(FP), SI
	MOVQ    a+16(FP), R8
	MOVQ    b+24(FP), R9
	MOVQ    blocks+32(FP), CX
	LEAQ    constants<>(SB), AX
	VMOVDQU turn<>(SB), X14
	START(X1, X2)
	START(X8, X9)

next:
	VMOVDQU X1, 0(SP)
	VMOVDQU X2, 16(SP)
	VMOVDQU X8, 32(SP)
	VMOVDQU X9, 48(SP)

	LOAD(0, R8, X3)
	ROUNDS(0, X3, X1, X2)
	LOAD(0, R9, X10)
	ROUNDS(0, X10, X8, X9)

	LOAD(16, R8, X4)
	ROUNDS(16, X4, X1, X2)
	SHA256MSG1 X4, X3
	LOAD(16, R9, X11)
	ROUNDS(16, X11, X8, X9)
	SHA256MSG1 X11, X10

	LOAD(32, R8, X5)
	ROUNDS(32, X5, X1, X2)
	SHA256MSG1 X5, X4
	LOAD(32, R9, X12)
	ROUNDS(32, X12, X8, X9)
	SHA256MSG1 X12, X11

	LOAD(48, R8, X6)
	ROUNDS(48, X6, X1, X2)
	SCHEDULE(X6, X5, X3)
	SHA256MSG1 X6, X5
	LOAD(48, R9, X13)
	ROUNDS(48, X13, X8, X9)
	SCHEDULE(X13, X12, X10)
	SHA256MSG1 X13, X12

	ROUNDS(64, X3, X1, X2)
	SCHEDULE(X3, X6, X4)
	SHA256MSG1 X3, X6
	ROUNDS(64, X10, X8, X9)
	SCHEDULE(X10, X13, X11)
	SHA256MSG1 X10, X13

	ROUNDS(80, X4, X1, X2)
	SCHEDULE(X4, X3, X5)
	SHA256MSG1 X4, X3
	ROUNDS(80, X11, X8, X9)
	SCHEDULE(X11, X10, X12)
	SHA256MSG1 X11, X10

	ROUNDS(96, X5, X1, X2)
	SCHEDULE(X5, X4, X6)
	SHA256MSG1 X5, X4
	ROUNDS(96, X12, X8, X9)
	SCHEDULE(X12, X11, X13)
	SHA256MSG1 X12, X11

	ROUNDS(112, X6, X1, X2)
	SCHEDULE(X6, X5, X3)
	SHA256MSG1 X6, X5
	ROUNDS(112, X13, X8, X9)
	SCHEDULE(X13, X12, X10)
	SHA256MSG1 X13, X12

	ROUNDS(128, X3, X1, X2)
	SCHEDULE(X3, X6, X4)
	SHA256MSG1 X3, X6
	ROUNDS(128, X10, X8, X9)
	SCHEDULE(X10, X13, X11)
	SHA256MSG1 X10, X13

	ROUNDS(144, X4, X1, X2)
	SCHEDULE(X4, X3, X5)
	SHA256MSG1 X4, X3
	ROUNDS(144, X11, X8, X9)
	SCHEDULE(X11, X10, X12)
	SHA256MSG1 X11, X10

	ROUNDS(160, X5, X1, X2)
	SCHEDULE(X5, X4, X6)
	SHA256MSG1 X5, X4
	ROUNDS(160, X12, X8, X9)
	SCHEDULE(X12, X11, X13)
	SHA256MSG1 X12, X11

	ROUNDS(176, X6, X1, X2)
	SCHEDULE(X6, X5, X3)
	SHA256MSG1 X6, X5
	ROUNDS(176, X13, X8, X9)
	SCHEDULE(X13, X12, X10)
	SHA256MSG1 X13, X12

	ROUNDS(192, X3, X1, X2)
	SCHEDULE(X3, X6, X4)
	SHA256MSG1 X3, X6
	ROUNDS(192, X10, X8, X9)
	SCHEDULE(X10, X13, X11)
	SHA256MSG1 X10, X13

	ROUNDS(208, X4, X1, X2)
	SCHEDULE(X4, X3, X5)
	ROUNDS(208, X11, X8, X9)
	SCHEDULE(X11, X10, X12)

	ROUNDS(224, X5, X1, X2)
	SCHEDULE(X5, X4, X6)
	ROUNDS(224, X12, X8, X9)
	SCHEDULE(X12, X11, X13)

	ROUNDS(240, X6, X1, X2)
	ROUNDS(240, X13, X8, X9)

	VPADDD 0(SP), X1, X1
	VPADDD 16(SP), X2, X2
	VPADDD 32(SP), X8, X8
	VPADDD 48(SP), X9, X9
	ADDQ  $64, R8
	ADDQ  $64, R9
	DECQ  CX
	JNZ   next

	FINISH(DI, X1, X2)
	FINISH(SI, X8, X9)

	// The states and words of secrets that were hashed.
	VPXOR   X0, X0, X0
	VMOVDQU X0, 0(SP)
	VMOVDQU X0, 16(SP)
	VMOVDQU X0, 32(SP)
	VMOVDQU X0, 48(SP)
	RET

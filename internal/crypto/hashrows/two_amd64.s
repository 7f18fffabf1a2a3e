//go:build amd64 && !purego

#include "textflag.h"

// Constants of FIPS 180-4, 4.2.2 and 5.3.3, and the mask that turns the bytes of words.
DATA constants<>+0(SB)/8, $0x71374491428a2f98
DATA constants<>+8(SB)/8, $0xe9b5dba5b5c0fbcf
DATA constants<>+16(SB)/8, $0x59f111f13956c25b
DATA constants<>+24(SB)/8, $0xab1c5ed5923f82a4
DATA constants<>+32(SB)/8, $0x12835b01d807aa98
DATA constants<>+40(SB)/8, $0x550c7dc3243185be
DATA constants<>+48(SB)/8, $0x80deb1fe72be5d74
DATA constants<>+56(SB)/8, $0xc19bf1749bdc06a7
DATA constants<>+64(SB)/8, $0xefbe4786e49b69c1
DATA constants<>+72(SB)/8, $0x240ca1cc0fc19dc6
DATA constants<>+80(SB)/8, $0x4a7484aa2de92c6f
DATA constants<>+88(SB)/8, $0x76f988da5cb0a9dc
DATA constants<>+96(SB)/8, $0xa831c66d983e5152
DATA constants<>+104(SB)/8, $0xbf597fc7b00327c8
DATA constants<>+112(SB)/8, $0xd5a79147c6e00bf3
DATA constants<>+120(SB)/8, $0x1429296706ca6351
DATA constants<>+128(SB)/8, $0x2e1b213827b70a85
DATA constants<>+136(SB)/8, $0x53380d134d2c6dfc
DATA constants<>+144(SB)/8, $0x766a0abb650a7354
DATA constants<>+152(SB)/8, $0x92722c8581c2c92e
DATA constants<>+160(SB)/8, $0xa81a664ba2bfe8a1
DATA constants<>+168(SB)/8, $0xc76c51a3c24b8b70
DATA constants<>+176(SB)/8, $0xd6990624d192e819
DATA constants<>+184(SB)/8, $0x106aa070f40e3585
DATA constants<>+192(SB)/8, $0x1e376c0819a4c116
DATA constants<>+200(SB)/8, $0x34b0bcb52748774c
DATA constants<>+208(SB)/8, $0x4ed8aa4a391c0cb3
DATA constants<>+216(SB)/8, $0x682e6ff35b9cca4f
DATA constants<>+224(SB)/8, $0x78a5636f748f82ee
DATA constants<>+232(SB)/8, $0x8cc7020884c87814
DATA constants<>+240(SB)/8, $0xa4506ceb90befffa
DATA constants<>+248(SB)/8, $0xc67178f2bef9a3f7
GLOBL constants<>(SB), RODATA|NOPTR, $256

DATA initial<>+0(SB)/8, $0xbb67ae856a09e667
DATA initial<>+8(SB)/8, $0xa54ff53a3c6ef372
DATA initial<>+16(SB)/8, $0x9b05688c510e527f
DATA initial<>+24(SB)/8, $0x5be0cd191f83d9ab
GLOBL initial<>(SB), RODATA|NOPTR, $32

DATA turn<>+0(SB)/8, $0x0405060700010203
DATA turn<>+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL turn<>(SB), RODATA|NOPTR, $16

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

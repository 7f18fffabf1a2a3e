//go:build amd64 && !purego

#include "textflag.h"

// A row is the pointer to its key's round keys, the pointer to where its MAC goes, two blocks
// of input and the block that they are chained to: 64 bytes.
#define KEY(I) (I*64)(DI)
#define DST(I) (I*64+8)(DI)
#define FIRST(I) (I*64+16)(DI)
#define SECOND(I) (I*64+32)(DI)
#define CHAINED(I) (I*64+48)(DI)

// Row I has its block in X_I and its round keys at one of AX, BX, CX, DX, R8 to R11.

#define ROUND4(OP, K) \
	OP K(AX), X0, X0 \
	OP K(BX), X1, X1 \
	OP K(CX), X2, X2 \
	OP K(DX), X3, X3

#define ROUND8(OP, K) \
	ROUND4(OP, K) \
	OP K(R8), X4, X4  \
	OP K(R9), X5, X5  \
	OP K(R10), X6, X6 \
	OP K(R11), X7, X7

#define ENCRYPT(ROUND) \
	ROUND(VPXOR, 0)       \
	ROUND(VAESENC, 16)    \
	ROUND(VAESENC, 32)    \
	ROUND(VAESENC, 48)    \
	ROUND(VAESENC, 64)    \
	ROUND(VAESENC, 80)    \
	ROUND(VAESENC, 96)    \
	ROUND(VAESENC, 112)   \
	ROUND(VAESENC, 128)   \
	ROUND(VAESENC, 144)   \
	ROUND(VAESENC, 160)   \
	ROUND(VAESENC, 176)   \
	ROUND(VAESENC, 192)   \
	ROUND(VAESENC, 208)   \
	ROUND(VAESENCLAST, 224)

// PUT XORs a row's MAC into its place. Rows may share one: each is read after the one before
// it was written.
#define PUT(I, X) \
	MOVQ    DST(I), SI \
	VPXOR   (SI), X, X \
	VMOVDQU X, (SI)

// func four(rows *[8]row)
// Requires: AES, AVX
TEXT ·four(SB), NOSPLIT, $0-8
	MOVQ    rows+0(FP), DI
	MOVQ    KEY(0), AX
	MOVQ    KEY(1), BX
	MOVQ    KEY(2), CX
	MOVQ    KEY(3), DX
	VMOVDQU FIRST(0), X0
	VPXOR   CHAINED(0), X0, X0
	VMOVDQU FIRST(1), X1
	VPXOR   CHAINED(1), X1, X1
	VMOVDQU FIRST(2), X2
	VPXOR   CHAINED(2), X2, X2
	VMOVDQU FIRST(3), X3
	VPXOR   CHAINED(3), X3, X3
	ENCRYPT(ROUND4)
	VPXOR   SECOND(0), X0, X0
	VPXOR   SECOND(1), X1, X1
	VPXOR   SECOND(2), X2, X2
	VPXOR   SECOND(3), X3, X3
	ENCRYPT(ROUND4)
	PUT(0, X0)
	PUT(1, X1)
	PUT(2, X2)
	PUT(3, X3)
	RET

// func eight(rows *[8]row)
// Requires: AES, AVX
TEXT ·eight(SB), NOSPLIT, $0-8
	MOVQ    rows+0(FP), DI
	MOVQ    KEY(0), AX
	MOVQ    KEY(1), BX
	MOVQ    KEY(2), CX
	MOVQ    KEY(3), DX
	MOVQ    KEY(4), R8
	MOVQ    KEY(5), R9
	MOVQ    KEY(6), R10
	MOVQ    KEY(7), R11
	VMOVDQU FIRST(0), X0
	VPXOR   CHAINED(0), X0, X0
	VMOVDQU FIRST(1), X1
	VPXOR   CHAINED(1), X1, X1
	VMOVDQU FIRST(2), X2
	VPXOR   CHAINED(2), X2, X2
	VMOVDQU FIRST(3), X3
	VPXOR   CHAINED(3), X3, X3
	VMOVDQU FIRST(4), X4
	VPXOR   CHAINED(4), X4, X4
	VMOVDQU FIRST(5), X5
	VPXOR   CHAINED(5), X5, X5
	VMOVDQU FIRST(6), X6
	VPXOR   CHAINED(6), X6, X6
	VMOVDQU FIRST(7), X7
	VPXOR   CHAINED(7), X7, X7
	ENCRYPT(ROUND8)
	VPXOR   SECOND(0), X0, X0
	VPXOR   SECOND(1), X1, X1
	VPXOR   SECOND(2), X2, X2
	VPXOR   SECOND(3), X3, X3
	VPXOR   SECOND(4), X4, X4
	VPXOR   SECOND(5), X5, X5
	VPXOR   SECOND(6), X6, X6
	VPXOR   SECOND(7), X7, X7
	ENCRYPT(ROUND8)
	PUT(0, X0)
	PUT(1, X1)
	PUT(2, X2)
	PUT(3, X3)
	PUT(4, X4)
	PUT(5, X5)
	PUT(6, X6)
	PUT(7, X7)
	RET

// In a column all rows have the round keys at AX.
#define SHARED(OP, K) \
	VMOVDQU K(AX), X8  \
	OP      X8, X0, X0 \
	OP      X8, X1, X1 \
	OP      X8, X2, X2 \
	OP      X8, X3, X3 \
	OP      X8, X4, X4 \
	OP      X8, X5, X5 \
	OP      X8, X6, X6 \
	OP      X8, X7, X7

#define NEXT(X) \
	VPXOR   (DI), X, X \
	VMOVDQU X, (DI)    \
	ADDQ    DX, DI

// func column(dst *byte, stride int, key *Key, first *[16]byte, in *[32]byte, runs int)
// Requires: AES, AVX
TEXT ·column(SB), NOSPLIT, $0-48
	MOVQ    dst+0(FP), DI
	MOVQ    stride+8(FP), DX
	MOVQ    key+16(FP), AX
	MOVQ    first+24(FP), BX
	MOVQ    in+32(FP), SI
	MOVQ    runs+40(FP), CX
	VMOVDQU (BX), X9

run:
	VPXOR 0(SI), X9, X0
	VPXOR 32(SI), X9, X1
	VPXOR 64(SI), X9, X2
	VPXOR 96(SI), X9, X3
	VPXOR 128(SI), X9, X4
	VPXOR 160(SI), X9, X5
	VPXOR 192(SI), X9, X6
	VPXOR 224(SI), X9, X7
	ENCRYPT(SHARED)
	VPXOR 16(SI), X0, X0
	VPXOR 48(SI), X1, X1
	VPXOR 80(SI), X2, X2
	VPXOR 112(SI), X3, X3
	VPXOR 144(SI), X4, X4
	VPXOR 176(SI), X5, X5
	VPXOR 208(SI), X6, X6
	VPXOR 240(SI), X7, X7
	ENCRYPT(SHARED)
	NEXT(X0)
	NEXT(X1)
	NEXT(X2)
	NEXT(X3)
	NEXT(X4)
	NEXT(X5)
	NEXT(X6)
	NEXT(X7)
	ADDQ  $256, SI
	DECQ  CX
	JNZ   run

	// Both are key material.
	VPXOR X8, X8, X8
	VPXOR X9, X9, X9
	RET

// func subWord(w uint32) uint32
// Requires: AES, AVX
TEXT ·subWord(SB), NOSPLIT, $0-12
	MOVL             w+0(FP), AX
	VMOVD            AX, X0
	VPSHUFD          $0, X0, X0
	VAESKEYGENASSIST $0, X0, X0
	VMOVD            X0, AX
	MOVL             AX, ret+8(FP)
	RET

//go:build arm64 && !purego

#include "go_asm.h"
#include "textflag.h"

#define XOR(A, V) VEOR A.B16, V.B16, V.B16

// Cores fuse AESE with an AESMC that follows it directly, so nothing may come between the two.
#define ROUND(KEY, V) \
	AESE  KEY.B16, V.B16 \
	AESMC V.B16, V.B16

#define LASTROUND(KEY, V) AESE KEY.B16, V.B16

// BLOCKS applies a step to all its blocks, under the round keys at an offset.
#define ENCRYPT(BLOCKS) \
	BLOCKS(ROUND, 0)       \
	BLOCKS(ROUND, 16)      \
	BLOCKS(ROUND, 32)      \
	BLOCKS(ROUND, 48)      \
	BLOCKS(ROUND, 64)      \
	BLOCKS(ROUND, 80)      \
	BLOCKS(ROUND, 96)      \
	BLOCKS(ROUND, 112)     \
	BLOCKS(ROUND, 128)     \
	BLOCKS(ROUND, 144)     \
	BLOCKS(ROUND, 160)     \
	BLOCKS(ROUND, 176)     \
	BLOCKS(ROUND, 192)     \
	BLOCKS(LASTROUND, 208) \
	BLOCKS(XOR, 224)

// Row I has its block in VI and its round keys at RI. The rows are at R8.
#define EACH4(DO) DO(0, R0, V0); DO(1, R1, V1); DO(2, R2, V2); DO(3, R3, V3)
#define EACH8(DO) EACH4(DO); DO(4, R4, V4); DO(5, R5, V5); DO(6, R6, V6); DO(7, R7, V7)
#define ROW(I, FIELD) (I*row__size+FIELD)(R8)

#define ROWS(STEP, K, RA, RB, RC, RD, A, B, C, D) \
	FMOVQ (Key_schedule+K)(RA), F16 \
	FMOVQ (Key_schedule+K)(RB), F17 \
	FMOVQ (Key_schedule+K)(RC), F18 \
	FMOVQ (Key_schedule+K)(RD), F19 \
	STEP(V16, A); STEP(V17, B); STEP(V18, C); STEP(V19, D)

#define ROWS4(STEP, K) ROWS(STEP, K, R0, R1, R2, R3, V0, V1, V2, V3)
#define ROWS8(STEP, K) ROWS4(STEP, K); ROWS(STEP, K, R4, R5, R6, R7, V4, V5, V6, V7)

#define BEGIN(I, R, V) \
	MOVD  ROW(I, row_key), R     \
	FMOVQ ROW(I, row_first), F16 \
	FMOVQ ROW(I, row_in), F17    \
	VEOR  V16.B16, V17.B16, V.B16

#define CHAIN(I, R, V) \
	FMOVQ ROW(I, row_in+16), F16 \
	XOR(V16, V)

// PUT XORs a MAC into the place at R9. MACs may share one: each is read after the one before
// it was written.
#define PUT(V) \
	VLD1 (R9), [V16.B16] \
	XOR(V16, V)          \
	VST1 [V.B16], (R9)

#define FINISH(I, R, V) \
	MOVD ROW(I, row_dst), R9 \
	PUT(V)

// func four(rows *[8]row)
TEXT ·four(SB), NOSPLIT, $0-8
	MOVD rows+0(FP), R8
	EACH4(BEGIN)
	ENCRYPT(ROWS4)
	EACH4(CHAIN)
	ENCRYPT(ROWS4)
	EACH4(FINISH)
	RET

// func eight(rows *[8]row)
TEXT ·eight(SB), NOSPLIT, $0-8
	MOVD rows+0(FP), R8
	EACH8(BEGIN)
	ENCRYPT(ROWS8)
	EACH8(CHAIN)
	ENCRYPT(ROWS8)
	EACH8(FINISH)
	RET

// In a column all rows have the round keys at R0 and follow the block in V17. The inputs are
// at R8, and the places lie R1 bytes apart.
#define SHARED(STEP, K) \
	FMOVQ (Key_schedule+K)(R0), F16                            \
	STEP(V16, V0); STEP(V16, V1); STEP(V16, V2); STEP(V16, V3) \
	STEP(V16, V4); STEP(V16, V5); STEP(V16, V6); STEP(V16, V7)

#define BEGINCOLUMN(I, R, V) \
	FMOVQ (I*const_InputSize)(R8), F16 \
	VEOR  V16.B16, V17.B16, V.B16

#define CHAINCOLUMN(I, R, V) \
	FMOVQ (I*const_InputSize+16)(R8), F16 \
	XOR(V16, V)

#define FINISHCOLUMN(I, R, V) \
	PUT(V) \
	ADD R1, R9

// func column(dst *byte, stride int, key *Key, first *[16]byte, in *[32]byte, runs int)
TEXT ·column(SB), NOSPLIT, $0-48
	MOVD dst+0(FP), R9
	MOVD stride+8(FP), R1
	MOVD key+16(FP), R0
	MOVD first+24(FP), R2
	MOVD in+32(FP), R8
	MOVD runs+40(FP), R3
	VLD1 (R2), [V17.B16]

run:
	EACH8(BEGINCOLUMN)
	ENCRYPT(SHARED)
	EACH8(CHAINCOLUMN)
	ENCRYPT(SHARED)
	EACH8(FINISHCOLUMN)
	ADD  $(const_lanes*const_InputSize), R8
	SUB  $1, R3
	CBNZ R3, run

	// It is key material. The last round key is already overwritten.
	VMOVI $0, V17.B16
	RET

// func subWord(w uint32) uint32
TEXT ·subWord(SB), NOSPLIT, $0-12
	// With four equal columns ShiftRows changes nothing, and AESE under zero is SubBytes.
	MOVWU w+0(FP), R0
	VDUP  R0, V0.S4
	VMOVI $0, V1.B16
	AESE  V1.B16, V0.B16
	VMOV  V0.S[0], R0
	MOVW  R0, ret+8(FP)
	RET

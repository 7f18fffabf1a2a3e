//go:build amd64 && !purego

#include "textflag.h"
#include "constants_amd64.h"

// Each register has the same word of eight inputs. Y0 to Y7 are the state, Y16 to Y31 the last
// 16 words of the schedule, Y8 to Y11 scratch, and Y12 the mask that turns bytes. Registers of 512
// bits would lower the clock of the processors that this kernel is for.

// SIGMA adds to SUM one of the functions 4.4 to 4.7 of FIPS 180-4. OP rotates or shifts its third term.
#define SIGMA(X, N1, N2, OP, N3, SUM) \
	VPRORD     $N1, X, Y8         \
	VPRORD     $N2, X, Y9         \
	OP         $N3, X, Y10        \
	VPTERNLOGD $0x96, Y10, Y9, Y8 \
	VPADDD     Y8, SUM, SUM

// LOGIC adds to SUM the function of X, Y and Z with this truth table: 0xca is Ch, and 0xe8 is Maj.
#define LOGIC(TABLE, X, Y, Z, SUM) \
	VMOVDQA    X, Y8            \
	VPTERNLOGD $TABLE, Z, Y, Y8 \
	VPADDD     Y8, SUM, SUM

// ROUND does one round with the word W and the constant at K(AX). H becomes the next round's A.
#define ROUND(K, W, A, B, C, D, E, F, G, H) \
	VPADDD.BCST K(AX), H, H        \
	VPADDD      W, H, H            \
	LOGIC(0xca, E, F, G, H)        \
	SIGMA(E, 6, 11, VPRORD, 25, H) \
	VPADDD      H, D, D            \
	LOGIC(0xe8, A, B, C, H)        \
	SIGMA(A, 2, 13, VPRORD, 22, H)

// SCHEDULE replaces the word W0 with that of 16 rounds later.
#define SCHEDULE(W0, W1, W9, W14) \
	VPADDD W9, W0, W0                  \
	SIGMA(W1, 7, 18, VPSRLD, 3, W0)    \
	SIGMA(W14, 17, 19, VPSRLD, 10, W0)

// TRANSPOSE converts between four big-endian words of each input and one word of all inputs, in
// either direction. The lower and the upper halves of the registers are each a matrix of 4 by 4.
#define TRANSPOSE(A, B, C, D) \
	VPUNPCKLDQ  B, A, Y8      \
	VPUNPCKHDQ  B, A, Y9      \
	VPUNPCKLDQ  D, C, Y10     \
	VPUNPCKHDQ  D, C, Y11     \
	VPSHUFB     Y12, Y8, Y8   \
	VPSHUFB     Y12, Y9, Y9   \
	VPSHUFB     Y12, Y10, Y10 \
	VPSHUFB     Y12, Y11, Y11 \
	VPUNPCKLQDQ Y10, Y8, A    \
	VPUNPCKHQDQ Y10, Y8, B    \
	VPUNPCKLQDQ Y11, Y9, C    \
	VPUNPCKHQDQ Y11, Y9, D

// LOAD reads four words of each input, from byte AT of the block that begins at byte SI.
#define LOAD(AT, A, B, C, D) \
	VBROADCASTI32X4 AT(BX)(SI*1), A         \
	VBROADCASTI32X4 AT(DX)(SI*1), B         \
	VBROADCASTI32X4 AT(R8)(SI*1), C         \
	VBROADCASTI32X4 AT(R9)(SI*1), D         \
	VINSERTI32X4    $1, AT(R10)(SI*1), A, A \
	VINSERTI32X4    $1, AT(R11)(SI*1), B, B \
	VINSERTI32X4    $1, AT(R12)(SI*1), C, C \
	VINSERTI32X4    $1, AT(R13)(SI*1), D, D \
	TRANSPOSE(A, B, C, D)

// STORE writes four words of each hash, from its byte AT.
#define STORE(AT, A, B, C, D) \
	TRANSPOSE(A, B, C, D)            \
	VEXTRACTI128 $0, A, (AT+0)(DI)   \
	VEXTRACTI128 $0, B, (AT+32)(DI)  \
	VEXTRACTI128 $0, C, (AT+64)(DI)  \
	VEXTRACTI128 $0, D, (AT+96)(DI)  \
	VEXTRACTI128 $1, A, (AT+128)(DI) \
	VEXTRACTI128 $1, B, (AT+160)(DI) \
	VEXTRACTI128 $1, C, (AT+192)(DI) \
	VEXTRACTI128 $1, D, (AT+224)(DI)

// func sumEight(out *[8][32]byte, rows *[8]*byte, size int)
// Requires: AVX, AVX2, AVX512F, AVX512VL
TEXT ·sumEight(SB), NOSPLIT, $0-24
	MOVQ out+0(FP), DI
	MOVQ rows+8(FP), AX
	MOVQ 0(AX), BX
	MOVQ 8(AX), DX
	MOVQ 16(AX), R8
	MOVQ 24(AX), R9
	MOVQ 32(AX), R10
	MOVQ 40(AX), R11
	MOVQ 48(AX), R12
	MOVQ 56(AX), R13
	XORQ SI, SI

	VBROADCASTI128 turn<>(SB), Y12
	VPBROADCASTD   initial<>+0(SB), Y0
	VPBROADCASTD   initial<>+4(SB), Y1
	VPBROADCASTD   initial<>+8(SB), Y2
	VPBROADCASTD   initial<>+12(SB), Y3
	VPBROADCASTD   initial<>+16(SB), Y4
	VPBROADCASTD   initial<>+20(SB), Y5
	VPBROADCASTD   initial<>+24(SB), Y6
	VPBROADCASTD   initial<>+28(SB), Y7

block:
	// No register is left for the state before the block. It waits where the hashes will overwrite it.
	VMOVDQU Y0, 0(DI)
	VMOVDQU Y1, 32(DI)
	VMOVDQU Y2, 64(DI)
	VMOVDQU Y3, 96(DI)
	VMOVDQU Y4, 128(DI)
	VMOVDQU Y5, 160(DI)
	VMOVDQU Y6, 192(DI)
	VMOVDQU Y7, 224(DI)

	LOAD(0, Y16, Y17, Y18, Y19)
	LOAD(16, Y20, Y21, Y22, Y23)
	LOAD(32, Y24, Y25, Y26, Y27)
	LOAD(48, Y28, Y29, Y30, Y31)
	LEAQ constants<>(SB), AX
	MOVQ $4, CX
	JMP  rounds

schedule:
	SCHEDULE(Y16, Y17, Y25, Y30)
	SCHEDULE(Y17, Y18, Y26, Y31)
	SCHEDULE(Y18, Y19, Y27, Y16)
	SCHEDULE(Y19, Y20, Y28, Y17)
	SCHEDULE(Y20, Y21, Y29, Y18)
	SCHEDULE(Y21, Y22, Y30, Y19)
	SCHEDULE(Y22, Y23, Y31, Y20)
	SCHEDULE(Y23, Y24, Y16, Y21)
	SCHEDULE(Y24, Y25, Y17, Y22)
	SCHEDULE(Y25, Y26, Y18, Y23)
	SCHEDULE(Y26, Y27, Y19, Y24)
	SCHEDULE(Y27, Y28, Y20, Y25)
	SCHEDULE(Y28, Y29, Y21, Y26)
	SCHEDULE(Y29, Y30, Y22, Y27)
	SCHEDULE(Y30, Y31, Y23, Y28)
	SCHEDULE(Y31, Y16, Y24, Y29)

rounds:
	ROUND(0, Y16, Y0, Y1, Y2, Y3, Y4, Y5, Y6, Y7)
	ROUND(4, Y17, Y7, Y0, Y1, Y2, Y3, Y4, Y5, Y6)
	ROUND(8, Y18, Y6, Y7, Y0, Y1, Y2, Y3, Y4, Y5)
	ROUND(12, Y19, Y5, Y6, Y7, Y0, Y1, Y2, Y3, Y4)
	ROUND(16, Y20, Y4, Y5, Y6, Y7, Y0, Y1, Y2, Y3)
	ROUND(20, Y21, Y3, Y4, Y5, Y6, Y7, Y0, Y1, Y2)
	ROUND(24, Y22, Y2, Y3, Y4, Y5, Y6, Y7, Y0, Y1)
	ROUND(28, Y23, Y1, Y2, Y3, Y4, Y5, Y6, Y7, Y0)
	ROUND(32, Y24, Y0, Y1, Y2, Y3, Y4, Y5, Y6, Y7)
	ROUND(36, Y25, Y7, Y0, Y1, Y2, Y3, Y4, Y5, Y6)
	ROUND(40, Y26, Y6, Y7, Y0, Y1, Y2, Y3, Y4, Y5)
	ROUND(44, Y27, Y5, Y6, Y7, Y0, Y1, Y2, Y3, Y4)
	ROUND(48, Y28, Y4, Y5, Y6, Y7, Y0, Y1, Y2, Y3)
	ROUND(52, Y29, Y3, Y4, Y5, Y6, Y7, Y0, Y1, Y2)
	ROUND(56, Y30, Y2, Y3, Y4, Y5, Y6, Y7, Y0, Y1)
	ROUND(60, Y31, Y1, Y2, Y3, Y4, Y5, Y6, Y7, Y0)
	ADDQ $64, AX
	DECQ CX
	JNZ  schedule

	VPADDD 0(DI), Y0, Y0
	VPADDD 32(DI), Y1, Y1
	VPADDD 64(DI), Y2, Y2
	VPADDD 96(DI), Y3, Y3
	VPADDD 128(DI), Y4, Y4
	VPADDD 160(DI), Y5, Y5
	VPADDD 192(DI), Y6, Y6
	VPADDD 224(DI), Y7, Y7
	ADDQ   $64, SI
	CMPQ   SI, size+16(FP)
	JB     block

	STORE(0, Y0, Y1, Y2, Y3)
	STORE(16, Y4, Y5, Y6, Y7)

	// The schedule would reveal the inputs, and the state the hashes. VZEROALL reaches only Y0 to Y15.
	VPXORD Y16, Y16, Y16
	VPXORD Y17, Y17, Y17
	VPXORD Y18, Y18, Y18
	VPXORD Y19, Y19, Y19
	VPXORD Y20, Y20, Y20
	VPXORD Y21, Y21, Y21
	VPXORD Y22, Y22, Y22
	VPXORD Y23, Y23, Y23
	VPXORD Y24, Y24, Y24
	VPXORD Y25, Y25, Y25
	VPXORD Y26, Y26, Y26
	VPXORD Y27, Y27, Y27
	VPXORD Y28, Y28, Y28
	VPXORD Y29, Y29, Y29
	VPXORD Y30, Y30, Y30
	VPXORD Y31, Y31, Y31
	VZEROALL
	RET

// func wipeLowRegisters()
// Requires: AVX
TEXT ·wipeLowRegisters(SB), NOSPLIT, $0-0
	VZEROALL
	RET

#include "textflag.h"

// func fetch(regions *Region, n int, base uintptr)
TEXT ·fetch(SB), NOSPLIT, $0-24
	MOVD regions+0(FP), R0
	MOVD n+8(FP), R1
	MOVD base+16(FP), R4

region:
	SUBS  $1, R1
	BLT   done
	LDP.P 16(R0), (R2, R3) // start, end
	ADD   R4, R2
	ADD   R4, R3
	AND   $~63, R2

line:
	CMP  R3, R2
	BHS  region
	PRFM (R2), PLDL1KEEP
	ADD  $64, R2
	B    line

done:
	RET

#include "textflag.h"

// func fetch(regions *Region, n int, base uintptr)
TEXT ·fetch(SB), NOSPLIT, $0-24
	MOVQ regions+0(FP), SI
	MOVQ n+8(FP), CX
	MOVQ base+16(FP), DX

region:
	DECQ CX
	JLT  done
	MOVQ (SI), AX  // start
	MOVQ 8(SI), BX // end
	ADDQ $16, SI
	ADDQ DX, AX
	ADDQ DX, BX
	ANDQ $~63, AX

line:
	CMPQ       AX, BX
	JCC        region
	PREFETCHT0 (AX)
	ADDQ       $64, AX
	JMP        line

done:
	RET

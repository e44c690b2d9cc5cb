#include "textflag.h"

// func fetch(regions *Region, n int)
TEXT ·fetch(SB), NOSPLIT, $0-16
	MOVQ regions+0(FP), SI
	MOVQ n+8(FP), CX

region:
	DECQ CX
	JLT  done
	MOVQ (SI), AX  // start
	MOVQ 8(SI), BX // end
	ADDQ $16, SI
	ANDQ $~63, AX

line:
	CMPQ       AX, BX
	JCC        region
	PREFETCHT0 (AX)
	ADDQ       $64, AX
	JMP        line

done:
	RET

package cli

import (
	"strings"

	"rsc.io/qr"
)

// QR draws a text as a QR code for a terminal, in black on white whatever its theme is. It returns nothing if the text is too long.
func QR(text string) string {
	const margin, colours, plain = 2, "\x1b[30;107m", "\x1b[0m"
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		return ""
	}
	halves := map[[2]bool]string{{false, false}: " ", {true, false}: "▀", {false, true}: "▄", {true, true}: "█"}
	var b strings.Builder
	for y := -margin; y < code.Size+margin; y += 2 {
		b.WriteString(colours)
		for x := -margin; x < code.Size+margin; x++ {
			b.WriteString(halves[[2]bool{code.Black(x, y), code.Black(x, y+1)}])
		}
		b.WriteString(plain + "\n")
	}
	return b.String()
}

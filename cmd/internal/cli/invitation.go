package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// PrintInvitation writes an invitation's link, and on a terminal its QR code.
func PrintInvitation(w io.Writer, l *account.Link) {
	text := fmt.Sprintf("Invitation for %s (%s), good for one use until %s:\n  %s\n", l.Name, l.User, l.ExpiresAt.UTC().Format("2006-01-02 15:04 UTC"), l.URL)
	if l.Kind == account.KindRecovery {
		text += "When it is used, the earlier passkeys are removed, and all other devices are signed out.\n"
	}
	_, _ = w.Write(audit.Visible([]byte(text))) // as for any output of a command
	if f, ok := w.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode()&os.ModeCharDevice != 0 {
			_, _ = io.WriteString(w, QR(l.URL))
		}
	}
}

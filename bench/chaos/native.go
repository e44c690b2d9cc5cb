package chaos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// In a native run all callers use LiveKit's Rust SDK, behind the one name. The first caller at home has one peer connection, which is that SDK's
// default. The second has two, as the SDKs for phones have.

// nativeConnections returns the number of peer connections of a caller.
func nativeConnections(who int) int {
	if who == plain {
		return 2
	}
	return 1
}

// abortSockets ends the TCP connections that the host at home had from its former private address. Chromium does that itself. The Rust SDK does not
// watch the network, and waits for the end of its socket before it resumes.
func abortSockets(ctx context.Context, t *trial) error {
	home := t.stage.Net.Host(homeHost)
	former := fmt.Sprintf("192.168.%d.2", home.Addr().As4()[2]-1)
	if out, err := home.Command(ctx, "ss", "--kill", "--tcp", "--no-header", "src", former).CombinedOutput(); err != nil || !bytes.Contains(out, []byte(former)) {
		return errors.Join(fmt.Errorf("no socket was ended: that needs the ss command, and a kernel with CONFIG_INET_DIAG_DESTROY: %s", out), err)
	}
	return nil
}

// nativeRows returns two rows for each fault of the native runs. Their trials have the gaps of the row's caller as Plain.
func nativeRows(reports []Report) (rows []row) {
	for _, f := range Faults() {
		for _, repeated := range []bool{false, true} {
			one := row{name: f.Name, bounds: f.native, plain: true, connections: 1}
			if repeated {
				one.name, one.bounds = f.Name+", repeated", nil
			}
			two := one
			two.connections = 2
			for _, r := range reports {
				for _, t := range r.Trials {
					if r.Native && t.Fault == f.Name && t.Repeated == repeated {
						two.trials = append(two.trials, t)
						t.Plain = t.Helper
						one.trials = append(one.trials, t)
					}
				}
			}
			rows = append(rows, one, two)
		}
	}
	return slices.DeleteFunc(rows, func(r row) bool { return len(r.trials) == 0 })
}

// writeNativeTable writes the rows of native runs, if there are any.
func writeNativeTable(b *strings.Builder, rows []row) {
	if len(rows) == 0 {
		return
	}
	if b.Len() > 0 {
		b.WriteString("\n")
	}
	b.WriteString("| fault | peer connections | audio | video | others | tiles kept | machine stalled | missed |\n|---|---|---|---|---|---|---|---|\n")
	for _, r := range rows {
		spread := func(of figure) string { return strings.ReplaceAll(r.spread(of), "/", " / ") }
		fault, rest, found := strings.Cut(r.name, ",")
		if found {
			rest = "," + rest
		}
		fmt.Fprintf(b, "| `%s`%s | %d | %s | %s | %s | %d of %d | %s | %s |\n",
			fault, rest, r.connections, spread(plainAudio), spread(plainVideo), spread(othersMedia), r.kept(), len(r.trials), spread(stall), r.missed())
	}
}

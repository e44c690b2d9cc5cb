package stage

import "strings"

// Label joins the names of servers with slashes. The server that flags and JSON call "peer" is shown as LiveKit.
func Label(names ...string) string {
	return strings.ReplaceAll(strings.Join(names, " / "), "peer", "LiveKit")
}

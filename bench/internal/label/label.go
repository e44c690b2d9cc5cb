// Package label names servers in benchmark tables.
package label

import "strings"

// Servers joins the names of servers with slashes. The server that flags and JSON call "peer" is shown as LiveKit.
func Servers(names ...string) string {
	return strings.ReplaceAll(strings.Join(names, " / "), "peer", "LiveKit")
}

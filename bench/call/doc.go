// Package call measures what people in browsers see and hear of each other over a bad path, for several services one after the
// other.
//
//	host "home"                       router                          host "away"
//	Chromium ◀─▶ node ◀══════ delay, loss, outages, rate ══════▶ node ◀─▶ Chromium     Meridian
//	Chromium ◀─▶ server ◀════════════════════════════════════════════════▶ Chromium     one server at home
//
// Each picture contains the time at which its camera drew it, and the page that shows it reads the time from the picture.
// With Config.Network the path follows a trace (drive.go), and what people see and hear is compared with what went in (perceived.go).
//
// # Entry points
//
// DefaultConfig, New, Bench.Run: one turn of one contestant. WriteTable: several turns side by side.
//
// # Goroutines
//
// Those of bench/stage. All end before Run returns.
//
// # Units and limits
//
// Linux, root, /dev/net/tun, the ip command, Node and Chromium. All processes run on one machine and share a clock. Rates are bits
// per second of IP packets, shares are between 0 and 1, and times in JSON are milliseconds unless their names say otherwise.
// Freezes are counted as in webrtc-stats. A picture also counts as frozen while the server has announced that it is paused, because
// nobody sees it move.
//
// # References
//
// W3C webrtc-stats (freezeCount, concealedSamples); web/e2e/caller.mjs.
package call

// Package warnings tells operators about problems that need them although the node still works: an expiring certificate, a full disk, a wrong
// clock, a proxy that is not trusted.
//
// # Entry points
//
//   - [New], [Warnings.Watch], [Warnings.Texts], [Warnings.PublicTexts]: the present warnings, logged when they appear, when they become urgent, and once a day.
//   - [JudgeClocks]: whose clock is wrong. [ClockBehind]: by how much to correct this node's.
//   - [Proxies]: notices proxies that are missing in http.trusted_proxies.
//
// # Goroutines
//
// None of its own. Watch runs in the caller's goroutine, and everything else may be called from any.
package warnings

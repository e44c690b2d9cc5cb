// Package ratelimit limits how often something may happen: requests, joins and messages. A [Limiter] is a token bucket of golang.org/x/time/rate, and
// [Keyed] has one for each user, address or room, in bounded memory.
//
// The caller says what happens above the limit. Allow refuses. Take counts the events anyway, and returns how long to wait. Delay only looks.
//
// # Goroutines
//
// None. All methods are told the time. Those of Limiter and Keyed are safe for concurrent use.
//
// # Units and limits
//
// An event is whatever the caller counts, such as a request or a byte. A call takes a lock, so the packet path
// has an [Allowance] instead.
package ratelimit

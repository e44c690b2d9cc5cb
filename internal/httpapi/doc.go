// Package httpapi answers HTTP requests with errors. Every API of a node makes an [Error], and writes it in the [Format] that its clients parse.
//
// The released error types of packages calls, signal and whip are converted where they are written. TestReferenceErrors finds the calls of [New] and
// [Coded] in the source, and lists them in docs/reference/errors.md.
//
// # Goroutines
//
// None.
package httpapi

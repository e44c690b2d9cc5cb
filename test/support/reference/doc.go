// Package reference compares what the program offers with two kinds of committed files: the pages in docs/reference, and the listings of the last
// release in testdata/release. Only tests import it. The tests that enumerate commands, keys, routes, metrics, grants and errors are
// cmd/meridian/reference_*_test.go.
//
// # Entry points
//
// A [Page] is Markdown whose generated parts stand between markers; the text around them is edited by hand. [CheckListing] reports what a release
// had and today's program lacks. A [Package] gives the comments, constants and texts of errors that exist only in the source.
//
// # Goroutines
//
// None.
package reference

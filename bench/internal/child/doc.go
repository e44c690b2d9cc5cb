// Package child lets a benchmark talk to processes of its own, in lines of JSON over their standard input and output.
//
// # Entry points
//
// The benchmark calls [Start], and the process calls [Serve].
//
// # Goroutines
//
// Each side has one that reads the lines of the other. It ends with its input.
package child

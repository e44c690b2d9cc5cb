// Package tutorial tests the pages that a reader follows step by step: those in docs/tutorials, and backup.md,
// database.md and upgrade.md in docs/operations. Its tests take the commands and files out of the Markdown, run them
// as they are written, and compare what they print with what the page shows.
//
// # Writing a page
//
// Every fenced code block is a step, and a test fails if it leaves one out. The words after the language say what kind of step it
// is. Markdown viewers do not show them.
//
//	sh                  commands; bash runs them in the machine's working folder, and all must succeed
//	sh background=NAME  commands that keep running, as in a terminal of their own
//	sh until            commands that only look; they are repeated until they succeed and print what the page shows
//	sh online           commands that need a package registry, and therefore run outside the emulated network
//	sh slow             a meridian command that takes minutes; only its flags are checked
//	yaml file=NAME      a file in any language; the paragraph before it must name the file
//	text output         what the commands before it print, on standard output and standard error
//	… on=NAME           the machine of a step, if the page has several
//
// In an output, "…" stands for any text within a line, and a line with nothing else stands for any number of lines. Empty lines and
// the width of spaces do not count. Each block gets a new shell, so it cannot rely on the variables or the folder of an earlier one.
//
// # Machines
//
// A page about one computer runs in a temporary folder. Several machines are hosts of test/support/testhosts, and need root. The scripts
// in testdata/bin stand in for scp and systemctl there. three-machines.md needs booted machines, so terraform/check/boot follows it.
//
// The web app needs npm and Chromium, so its test has the build tag long:
//
//	go test -tags long -run TestWebApp ./test/tutorial
package tutorial

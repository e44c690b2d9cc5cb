// Package goapi lists the exported API of a Go module, and finds the changes since a listing that break programs. Only tests use it.
//
// A listing has an entry for each exported name outside internal/, and for each type that those names lead to. Every line is one thing
// that a program may rely on:
//
//	bench/plan.Make func(bench/plan.Input, bench/plan.Calibration, bench/plan.Prices) bench/plan.Plan
//	bench/plan.Plan type struct
//		field Cost bench/plan.Cost              a composite literal can name it
//		promoted field Total float64            only a selector is sure to
//		method WriteTable(io.Writer) error      "pointer method" if only the pointer has it
//	node/signal.Joiner type interface
//		comparable
//		implemented by the methods Check, Join  a further method would break other people's types
//
// An API keeps a listing if every line is still true. A type is the same as long as it stands in the same places, so it may move
// and leave an alias, and a type that programs cannot name may be renamed.
//
// # Entry points
//
// [Load], then [API.Listing] or [API.Breaks]. [LoadSource] is for tests that look at the code itself.
//
// # Limits
//
// As in Go's own promise, a struct may get further fields, although that breaks literals without keys. Struct tags and the contents of
// other modules' types are not listed.
//
// # References
//
// https://go.dev/doc/go1compat. golang.org/x/exp/apidiff has similar rules, but it compares with a binary file, and reports a type that
// has moved to another package.
package goapi

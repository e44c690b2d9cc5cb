// Package cli has what all commands share: exit codes, forgiving parsing of arguments, flag types, and output as text or JSON.
//
// The root command calls [ExplainArguments] and [Normalize]. A command returns [UsageError] for invalid input.
package cli

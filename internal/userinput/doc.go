// Package userinput parses input written by people: YAML files, durations, and misspelled names, also in HTTP requests.
//
//	file ── decode ──▶ parse ── check against the Go type ──▶ value, and each problem with its line and its fix
//
// # Entry points
//
// [Text] and [ReadFile] decode every file that people write or copy; [ExactText] and [ReadSecretFile] also refuse what
// they cannot decode. Nothing is guessed or repaired.
//
// [DecodeYAML] reads a file into a struct or map; [Duration] is a duration in files and flags; [Nearest] finds the known word
// closest to a misspelled one; [Fields.CheckJSON] and [CheckQuery] report the names in a request that its route does not know.
//
// # Units and limits
//
// Durations have the units of [time.ParseDuration], and d (24 h) and w (7 d). If text is expected, errors never quote the value,
// because it may be a secret. The package starts no goroutines.
//
// # References
//
// YAML 1.2.2 (yaml.org/spec): §5.2 encodings, §6.1 indentation (no tabs), §7.3.3 characters a plain value cannot begin with.
package userinput

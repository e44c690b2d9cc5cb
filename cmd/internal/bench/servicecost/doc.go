// Package servicecost measures what TURN, recording, rings and audiences cost on this type of machine, for `meridian plan`.
//
// Each round begins with plain calls, whose cost the calibration knows. The ratio of the two is the machine's speed in that round, by which
// the round's other times are divided. So the costs fit the calibration also on a machine whose speed varies.
//
// # Entry points
//
//   - [Measure] runs the trials in a [Lab], and returns the median of the rounds. [Write] prints their spread.
//
// # Goroutines
//
// Those of packages load, rings and audience. Trials follow one another, each on a new mesh.
//
// # Units and limits
//
// Times are processor time of the nodes and the composer, read from /proc, so it needs Linux. TURN is measured over TCP without TLS, recording
// to a local folder, and rings with SQLite. The cameras show a rotating disc, which is easier to compose than a person.
package servicecost

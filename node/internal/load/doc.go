// Package load measures a node's CPU utilisation and bitrates, and publishes them by gossip.
//
// Other parts read the [Meter]. [Reporter.Run] is the only goroutine, and the meter's only writer.
package load

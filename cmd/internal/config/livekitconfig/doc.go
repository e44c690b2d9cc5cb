// Package livekitconfig translates the settings of a livekit-server into the configuration file of a node that is a mesh of its own.
//
//	livekit.yaml < LIVEKIT_ variables < flags ──Translate──▶ the text of a meridian.yaml, and a Note on every setting
//
// 'meridian serve' and 'meridian check-config' read that text like any other file, and 'meridian migrate' writes it. So all three agree.
//
// Each setting has one of four outcomes, which keys.go lists. It is taken, it is not needed, or it cannot be honoured and the node runs without
// it. Or it restricts clients in a way that the node cannot: then Translate fails, because the node would be more open than its owner meant. An
// unknown key fails too, since it may be a misspelled restriction.
//
// The package starts no goroutine and contacts no other machine. Its errors and notes never quote a secret.
//
// # References
//
// The keys, flags, variables and defaults are those of LiveKit's server 1.13: config-sample.yaml, pkg/config and cmd/server in
// github.com/livekit/livekit, and pkg/rtcconfig in github.com/livekit/mediatransportutil.
package livekitconfig

package localroom

import (
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file says how each SDK can move to another node. It follows these lines of their sources at github.com/livekit:
//
//   - rust-sdks, livekit-ffi/v0.12.73: livekit/src/rtc_engine/mod.rs:826 (a second failure reconnects in full), and
//     livekit-api/src/signal_client/signal_stream.rs:92 (it waits for the end of its old socket).
//   - client-sdk-flutter, v2.11.0: lib/src/core/engine.dart:1447 and 1066.
//   - client-sdk-android, v2.27.0: RTCEngine.kt:1231 and SignalClient.kt:325.
//   - client-sdk-swift, 2.16.0: Sources/LiveKit/Core/Room+Engine.swift:366.

// onRust are the SDKs that wrap the one for Rust.
var onRust = []string{"rust", "node", "python"}

// needsNewConnections reports whether a client cannot go on with its peer connections at another node, whose DTLS certificate is another one.
// Pion never repeats a handshake, and Firefox is untested. With two connections a client has to state the node's latest offer when it resumes, and
// restart ICE on its publisher connection.
func needsNewConnections(req signal.JoinRequest) bool {
	if !req.SinglePC {
		return !slices.Contains(onRust, req.Client.SDK) && !slices.Contains([]string{"android", "flutter", "swift"}, req.Client.SDK)
	}
	return req.Client.SDK == "go" || strings.EqualFold(req.Client.Browser, "firefox")
}

// needsFormerNode reports whether a client states its session only while its subscriber connection is up. That is certain only if its node has asked
// it to move.
func needsFormerNode(req signal.JoinRequest) bool { return !req.SinglePC && req.Client.SDK == "swift" }

// resumesBestUnasked reports whether a client is moved by breaking its socket, without a LeaveRequest or a Close frame. These SDKs follow the
// regions of that request only in LiveKit's cloud, or never, so they lose nothing.
//
//   - Flutter's answers every request to resume with new connections.
//   - Rust's takes the request and the end of the socket for two failures, and then connects anew, at once or at its next move.
//   - Android's only notes the request, and does not react to a Close frame.
func resumesBestUnasked(req signal.JoinRequest) bool {
	return slices.Contains(onRust, req.Client.SDK) || req.Client.SDK == "android" || req.Client.SDK == "flutter"
}

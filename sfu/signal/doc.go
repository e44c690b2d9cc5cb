// Package signal is the server for the signalling protocol of LiveKit's client SDKs: protobuf messages over a WebSocket. It converts them to
// and from the mesh's own types; no other package knows the protocol's messages.
//
//	GET /rtc?…       (v0) ┐                              ┌─▶ reader ─▶ Session.Offer, AddTrack, …
//	GET /rtc/v1?…    (v1) ├─▶ JoinRequest ─▶ Joiner.Join ─▶ upgrade
//	GET …/validate        ┘        │ error               └─▶ Conn.SendX ─▶ queue ─▶ writer ─▶ client
//	                               └▶ HTTP status and text (404 also makes clients fall back from v1 to v0)
//
// GET /rtc/check lets a page test its connection to the node without joining a room; see connectiontest.go.
//
// A join is completed before the WebSocket upgrade, so that failures are reported as HTTP errors. After the upgrade one goroutine calls the
// Session: first Attach, then AddTrack and Offer for the parts of the join request, then a method for each message of the client, and last,
// exactly once, Closed.
//
// # Entry points
//
// New and Server (an http.Handler; Handles reports which paths it serves) · Joiner and Session, implemented by package node · Conn, which sends
// to a client · Broadcast and Roster, which are encoded and compressed once for many clients · StampData for
// messages on data channels · SourceIDPrefix, QualityOf, AddTrack.Source.
//
// # Goroutines
//
//   - reader, 1 per connection: reads frames and calls the Session; ends with the connection. It is not the HTTP handler's goroutine, which
//     returns after the upgrade.
//   - writer, 1 per connection: writes the queued messages, and unsolicited pongs while there are none; ends after closing the connection.
//   - keepalive, 1 per connection: pings a silent client every Config.PingInterval; ends with the writer.
//   - Server.Run, 1: waits for the shutdown, tells all clients to reconnect, and waits for the goroutines above.
//
// # Units and limits
//
// Messages from clients are limited by Config.MaxMessageBytes, join requests by MaxJoinRequestBytes after decompression, data messages by
// MaxDataBytes, names and metadata by the limits of package mesh. Messages to clients of 512 bytes and more are compressed if the client
// supports it (RFC 7692). The queue to a client is limited by Config.QueueMessages and Config.QueueBytes, beside one copy of the room's records (queue.go);
// if it overflows, the connection is closed. Invalid messages close the connection with a reason and one of these codes: 1007 if a message cannot be decoded, 1008 if it exceeds
// a limit, 1009 if it is too large.
//
// # References
//
// RFC 6455 (WebSocket), RFC 8829 (offers and answers), RFC 8838 (trickle ICE), and the message definitions of
// github.com/livekit/protocol.
package signal

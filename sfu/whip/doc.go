// Package whip lets clients publish and watch with HTTP alone: by WHIP (RFC 9725) and WHEP (draft-ietf-wish-whep-03). A client sends its SDP
// offer, and gets the answer and the URL of its session.
//
//	POST   /whip/v1, /whep/v1   offer ─▶ 201: answer, Location, ETag, Link (ICE servers)
//	PATCH  …/v1/{session}       candidates ─▶ 204 · new ICE credentials ─▶ 200: those of the node, ETag
//	DELETE …/v1/{session}       ─▶ 200: the participant has left
//
// A publisher is a participant like any other. So is a viewer: the sources of the room go to its m-lines in the order in which the node
// learns of them, and a source that finds no free m-line waits for one. With ?participant=IDENTITY a viewer gets the sources of one participant.
//
// A publisher may send the stream key of an ingress in place of an access token: as the bearer token, as the whole Authorization header, or
// in the path, /whip/v1/{key}. Then its session is at /whip/v1/{key}/{session}.
//
// A session is served by the node that made it. Its URL names that node, so that any other node can forward requests to it.
//
// # Entry points
//
// New and Server, an http.Handler · Guest and Participant, implemented by package node.
//
// # Goroutines
//
// None of its own: requests are served by the HTTP server's. A timer per session ends those that never connect.
//
// # Limits
//
//   - Offers: maxOfferBytes, one m-line for audio and one for video with WHIP, maxViewerLines with WHEP. Fragments: maxFragmentBytes.
//   - Sessions that have not connected yet: maxConnecting, and maxConnectingPerClient for one address. They end after connectTimeout. The
//     number of others is limited by package sfu.
//
// # References
//
// RFC 9725 (WHIP), RFC 8840 (fragments of SDP), RFC 9110 §13.1.1 (If-Match), RFC 6585 §3 (428), RFC 8288 (Link).
package whip

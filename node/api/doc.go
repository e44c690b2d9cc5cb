// Package api serves the HTTP requests to a node that are not signalling: the nearest edge, access tokens, the server API of LiveKit SDKs, health,
// metrics, and the data for `meridian status` and the console.
//
//	GET  /healthz /readyz          probes                                   anyone
//	GET  /v1/edges                 edges ranked for the caller              anyone
//	POST /v1/edge                  LiveKit TokenSource: edge and token      Config.TokenPolicy
//	GET  /settings/regions         regions, nearest first                   access token
//	POST /twirp/livekit.RoomService/{method}                                access token with the method's grant
//	*    /v1/broadcasts …          the links to watch a room                roomAdmin, or a host of its call
//	*    /v1/watch/{code} …        what a viewer asks                       the link
//	GET  /v1/status /v1/mesh /v1/usage /debug/rooms/{name}                  Config.OpenStatus, AdminToken or an administrator
//	GET  /debug/pprof/{profile}    Go's profiles                            AdminToken
//	GET  /v1/examine               what 'meridian doctor' asks              AdminToken
//	POST /v1/reload                reads the configuration again            AdminToken
//	POST /v1/config                changes the shared configuration         AdminToken, and the key that seals it
//	GET  /v1/sessions /v1/sessions/{report,overview,ID}                     as /v1/projects, support, or Config.OpenStatus with TokensOpen
//	*    /v1/projects …            projects, their keys and their rooms     AdminToken, the token of a project's administrators, or such a role
//	*    /v1/operators /v1/audit   named operators, the audit log           AdminToken or an administrator
//	*    /v1/console/…             an operator's sign-in and devices        anyone; that operator
//	GET  /metrics                  Prometheus                               Config.ServeMetrics
//
// # Entry points
//
// New, API.Handler and API.Paths: package node mounts the handler at each of the paths. Deps holds the functions of the node that this package uses; Rooms
// implements the server API. ClientAddr finds a client's address behind proxies. convert.go converts the messages of livekit/protocol, which no other
// package sees. Package report makes the answers about sessions.
//
// # Goroutines
//
// None. Handlers run in the goroutines of the HTTP server, and call Deps concurrently.
//
// # Units and limits
//
// Bodies: 64 KiB for /v1/edge, /v1/projects and the console, 2 MiB for the server API. X-Forwarded-For: the last 32 hops are read. JSON contains milliseconds (`_ms`), kilometres (`_km`)
// and shares from 0 to 1. Errors are {"error","hint"}, those of the server API {"code","msg"}. The routes of
// console.go add "status" and "code", as the calls API does.
//
// # References
//
// JSON merge patch: RFC 7396. Twirp wire protocol v7 (https://twitchtv.github.io/twirp/docs/spec_v7.html). LiveKit TokenSource endpoint and RoomService API.
// X-Forwarded-For: MDN, "Selecting an IP address". CORS: WHATWG Fetch.
package api

// Package token verifies and creates access tokens: JSON Web Tokens (RFC 7519) signed with HMAC-SHA256 by an API secret. Their
// claims are those of the LiveKit client and server SDKs.
//
//	Authorization: Bearer eyJ…  ─FromRequest→ raw ─Verify(keys, now)→ *Claims ─Permission→ mesh.Permission
//
// # Entry points
//
// Keys (API key → secret), FromRequest, Verify, Mint, Claims, Use.
//
// # Goroutines
//
// None, and no clock: callers pass the time. All functions are safe for concurrent use.
//
// # Units and limits
//
// A token has at most MaxTokenBytes. Clocks may differ by Leeway. An expiry is required. Only HS256 is accepted. The lengths of
// names and metadata in a token are checked where they are used.
//
// # References
//
// RFC 7519, RFC 7515 §4 (alg), RFC 6750 §2 (location of a bearer token in a request).
package token

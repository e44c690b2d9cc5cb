// Package account signs people in with passkeys: the users of a project, and the operators of a mesh.
//
//	Invite ─▶ link ─▶ Open ─▶ Register ─┐
//	           Challenge ─▶ SignIn ─────┼─▶ access token, refresh token ─▶ Refresh
//	AddDevice ─▶ link ─▶ Open ─▶ Register
//
// An account is one row with a version. Every change reads it, edits a copy and puts the next version, so nodes keep no state, and any of them
// may serve any step. Invitations, passkeys and refresh tokens all carry the ID of their account. Of their secrets only hashes are stored.
//
// An access token is checked without the database. When a change ends a sign-in, its ID is revoked at all nodes before the row is written.
// Removed passkeys, invitations and accounts are revoked after that, so that no restore of the row brings them back.
//
// # Entry points
//
// The methods of [Realm]; [FirstInvitation] for a mesh that does not run yet; [CheckSite].
//
// # Goroutines
//
// One for each sign-in that a change revokes, until it returns. A Realm is safe for concurrent use.
//
// # Units and limits
//
// An account has at most 20 sign-ins and 20 passkeys, and signs in 16 times in six minutes. An access token lasts 12 hours, an invitation
// seven days, and a link for another device ten minutes. A sign-in ends after 180 days without use; that of an operator after 30.
//
// # References
//
// Web Authentication Level 3, by go-webauthn; RFC 9700 §4.14 (rotation of refresh tokens).
package account

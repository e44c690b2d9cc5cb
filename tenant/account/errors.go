package account

import (
	"net/http"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

// The errors that callers branch on, and those of Revocations.
var (
	ErrSignedOut = httpapi.Coded(http.StatusForbidden, "signed_out", "the device was signed out", "sign in again with a passkey")
	ErrReplayed  = httpapi.Coded(http.StatusForbidden, "signed_out", "the refresh token was used before, so a copy of it exists, and the device is signed out", "sign in again with a passkey")
	ErrNoAccount = httpapi.Coded(http.StatusNotFound, "no_account", "the user has no account", "check the ID and the project: 'meridian users list' shows the accounts")
	ErrExists    = httpapi.Coded(http.StatusConflict, "exists", "somebody has this ID already", "choose another ID; for the same person, who has lost all devices, invite again and replace the passkeys")
	ErrInvited   = httpapi.Coded(http.StatusConflict, "exists", "somebody with this ID is invited already",
		"for a namesake choose another ID; for the same person set replace, which withdraws the earlier link")
	ErrHeld = httpapi.Coded(http.StatusForbidden, "forbidden", "the account is held since a backup was restored",
		"whoever has the admin token runs 'meridian operators confirm ID'")
	ErrUndecided   = httpapi.Coded(http.StatusServiceUnavailable, "unavailable", "this node has not reached a quorum since it started, so it cannot tell whether the device was signed out", "try again, or use another node")
	ErrListFull    = httpapi.Coded(http.StatusInsufficientStorage, "limit", "the device cannot be signed out, because the mesh's list of revoked tokens is full", "the operator turns passkeys off, which refuses all their tokens")
	ErrUnconfirmed = httpapi.Coded(http.StatusServiceUnavailable, "unavailable", "the sign-out is not confirmed, because the mesh has no quorum", "send the request again; 'meridian status' says what is wrong")
)

var (
	errNoInvitation = httpapi.Coded(http.StatusNotFound, "no_invitation", "the invitation was used, replaced or withdrawn, or its link is incomplete", "sign in with your passkey, or ask for a new invitation")
	errExpired      = httpapi.Coded(http.StatusGone, "expired", "the invitation has expired", "ask for a new one")
	errNoPasskey    = httpapi.Coded(http.StatusNotFound, "no_passkey", "the passkey is not known here: it was removed, or belongs to another project", "choose another passkey, or ask for an invitation")
	errChallenge    = httpapi.Coded(http.StatusBadRequest, "challenge", "the passkey's challenge has expired, or was answered before", "begin again")
	errLastPasskey  = httpapi.Coded(http.StatusConflict, "last_passkey", "without this passkey you could not sign in again", "add another device first")
	errManyPasskeys = httpapi.Coded(http.StatusConflict, "too_many", "the account has 20 passkeys", "remove one first")
	errManySignIns  = httpapi.Coded(http.StatusTooManyRequests, "too_many",
		"the account has signed in 16 times within six minutes", "wait a few minutes")
	errContended = httpapi.Coded(http.StatusServiceUnavailable, "unavailable",
		"too many requests change the account at once", "send the request again")
	errNoKey = httpapi.Coded(http.StatusConflict, "no_key",
		"the project has no API key to sign a device in with", "its administrator adds one: POST /v1/projects/{id}/keys")
)

func invalid(text string) error {
	return httpapi.Coded(http.StatusBadRequest, "invalid", text, "correct the request")
}

package calls

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

// Refusal is the error for a request that is not executed. It is the body of the API's response, and passes between nodes.
type Refusal struct {
	Status int    `json:"status"` // of HTTP
	Code   string `json:"code"`   // for programs
	Text   string `json:"error"`
	Hint   string `json:"hint"` // the way out
}

func (r *Refusal) Error() string { return r.Text }

// Invalid returns the refusal of a request that can never succeed.
func Invalid(err error) *Refusal {
	return &Refusal{http.StatusBadRequest, "invalid", err.Error(), "correct the request; /v1/openapi.yaml describes it"}
}

var (
	errNoCall      = &Refusal{http.StatusNotFound, "no_call", "the user has no call with this ID", "GET /v1/calls lists the user's calls"}
	errUndecided   = &Refusal{http.StatusServiceUnavailable, "unavailable", "the node that decides the call does not answer", "send the request again"}
	errOverloaded  = &Refusal{http.StatusServiceUnavailable, "unavailable", "the mesh has too many calls", "try again in a minute"}
	errNoDatabase  = &Refusal{http.StatusServiceUnavailable, "database_away", "the calls database is not available; connected devices still ring", "try again later; the node's log and 'meridian status' say why"}
	errNoQuorum    = &Refusal{http.StatusServiceUnavailable, "unavailable", "the request is not confirmed, because the mesh has no quorum or the database takes no writes", "send the request again; 'meridian status' says what is wrong"}
	errUnlogged    = &Refusal{http.StatusServiceUnavailable, "unavailable", "no node could write the call to its disk", "try again later; a full disk is the usual cause, and the node's log names it"}
	errIsolated    = &Refusal{http.StatusServiceUnavailable, "unavailable", "this node reaches no other node of its mesh", "send the request again, to another node"}
	errInCall      = &Refusal{http.StatusConflict, "in_call", "the user is in a call", "hang up first: POST /v1/calls/{id}/leave"}
	errSignedOut   = &Refusal{http.StatusForbidden, "signed_out", ErrSignedOut.Error(), "sign the user in again"}
	errManyInboxes = &Refusal{http.StatusTooManyRequests, "too_many", fmt.Sprintf("the user has %d inboxes open on this node", maxInboxes), "close one"}
)

// errNoUser is also the answer to a caller who is blocked, so that blocking does not show.
func errNoUser(id string) *Refusal {
	return &Refusal{
		http.StatusNotFound, "no_user", fmt.Sprintf("user %q is not known or cannot be called", id),
		"a user exists after the first request with that user's token, or after PUT /v1/users/{id} of a backend",
	}
}

// refusalOf converts an error of package call.
func refusalOf(err error) *Refusal {
	if r := new(Refusal); errors.As(err, &r) {
		return r
	}
	for _, known := range []struct {
		err        error
		status     int
		code, hint string
	}{
		{call.ErrEnded, http.StatusConflict, "ended", "start a new call"},
		{call.ErrAnswered, http.StatusConflict, "answered_elsewhere", "stop ringing on this device"},
		{call.ErrNotRinging, http.StatusConflict, "not_ringing", "somebody in the call can invite the user again"},
		{call.ErrNotIn, http.StatusConflict, "not_in_call", "accept the call first"},
		{call.ErrNotCaller, http.StatusForbidden, "not_caller", "decline or leave the call"},
		{call.ErrTooLate, http.StatusConflict, "answered", "leave the call"},
		{call.ErrStaleKey, http.StatusConflict, "stale_key", "read the call, and make a key for its present users if it still needs one"},
		{call.ErrFarEpoch, http.StatusConflict, "stale_key", "read the call, and take the epoch after its key's"},
		{call.ErrNotHost, http.StatusForbidden, "not_host", "ask a host of the call"},
		{call.ErrProtected, http.StatusForbidden, "forbidden", "leave the call, or end it"},
		{call.ErrGuestHost, http.StatusBadRequest, "invalid", "name users who are signed in"},
		{call.ErrUnknownUser, http.StatusNotFound, "no_user", "name them by user of their invitations"},
		{call.ErrNoLink, http.StatusNotFound, "no_link", "ask the host for a new link"},
		{call.ErrNotStarted, http.StatusConflict, "not_started", "ask again in a few seconds"},
		{call.ErrNotAdmitted, http.StatusConflict, "not_in_call", "wait until the inbox says that the invitation is accepted"},
		{call.ErrLocked, http.StatusForbidden, "locked", "ask a host to unlock it"},
		{call.ErrRemoved, http.StatusForbidden, "removed", "a host can invite the user again"},
		{call.ErrCrowded, http.StatusTooManyRequests, "too_many", "ask again when a host has let others in"},
		{call.ErrManyLinks, http.StatusTooManyRequests, "too_many", fmt.Sprintf("a call has at most %d links: withdraw one", call.MaxLinks)},
		{call.ErrKeyReused, http.StatusUnprocessableEntity, "key_reused", "send a new key with each new request"},
		{call.ErrFull, http.StatusBadRequest, "too_many", fmt.Sprintf("a call has at most %d users; more can join its room as guests", call.MaxUsers)},
	} {
		if errors.Is(err, known.err) {
			return &Refusal{known.status, known.code, err.Error(), known.hint}
		}
	}
	return errNoCall
}

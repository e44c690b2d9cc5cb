package ingress

import (
	"fmt"
	"net/http"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

// The errors of the API have Twirp's codes. Those that LiveKit's server has too begin with its text, because applications search for it.
var (
	errNotFound    = httpapi.Coded(http.StatusNotFound, "not_found", "ingress does not exist", "")
	errNotReusable = invalid("ingress is not reusable and cannot be modified: delete it to stop the pull, and create it again to change it")
	errNoSealKey   = precondition("the mesh has no key to encrypt stream keys and URLs: set projects.seal_key to the same value on all nodes, " +
		"for example from 'openssl rand -hex 32', and restart them")
	errOtherKey  = precondition("this node cannot decrypt the ingress: give it the projects.seal_key of the other nodes")
	errDamaged   = precondition("the record of the ingress is damaged, or of a later release")
	errStoreFull = exhausted("the mesh has as many ingresses as it can store, 6 MiB: delete some, " +
		"or ask the operator to if other projects have them")
	errNoQuorum = unavailable("no quorum confirmed the change in time, but it may still take effect")
	errBehind   = unavailable("this node has not reached a quorum since it started, so it cannot tell which stream keys are valid: try again, or use another node")
)

// The refusals of an encoder.
var (
	errWrongKey = httpapi.Coded(http.StatusUnauthorized, "unauthorized", "the stream key is wrong, is for another input type, or its ingress was deleted",
		"use the stream_key that ListIngress shows, by WHIP for a WHIP_INPUT and by RTMP or SRT for an RTMP_INPUT")
	errGuessing = httpapi.Coded(http.StatusTooManyRequests, "busy", "too many wrong stream keys came from this address", "try again in a minute")
	errDisabled = httpapi.Coded(http.StatusForbidden, "forbidden", "the ingress is disabled",
		"enable it with UpdateIngress, also after a removal of its participant")
	errNoRoom   = httpapi.Coded(http.StatusForbidden, "forbidden", "the ingress has no room name", "give it one with UpdateIngress")
	errKeyInUse = httpapi.Coded(http.StatusConflict, "conflict", "two encoders use this stream key, and the one that is sending keeps it",
		"stop one, or give each an ingress of its own")
)

func invalid(format string, args ...any) error {
	return httpapi.Coded(http.StatusBadRequest, "invalid_argument", fmt.Sprintf(format, args...), "")
}

func exhausted(format string, args ...any) error {
	return httpapi.Coded(http.StatusTooManyRequests, "resource_exhausted", fmt.Sprintf(format, args...), "")
}

func precondition(text string) error {
	return httpapi.Coded(http.StatusPreconditionFailed, "failed_precondition", text, "")
}

func unavailable(text string) error {
	return httpapi.Coded(http.StatusServiceUnavailable, "unavailable", text, "")
}

// orderly is the end of a session that is no failure. Its text is still shown in the state.
type orderly string

func (o orderly) Error() string { return string(o) }

const (
	endDeleted  orderly = "the ingress was deleted"
	endDisabled orderly = "the ingress was disabled"
	endUpdated  orderly = "the ingress was updated: the encoder has to connect again"
	endReplaced orderly = "a newer connection with the same stream key has replaced this one"
	endRemoved  orderly = "the participant was removed from the room"
	endRoom     orderly = "the room has ended"
	endDraining orderly = "the node is draining or stops: the stream continues at another one"
)

// describe returns an error as the state and the encoder get it: with the way out, and without a code.
func describe(err error) string {
	text := err.Error()
	if e, ok := err.(*httpapi.Error); ok { //nolint:errorlint // One that is wrapped has more to say.
		if text = e.Text; e.Hint != "" {
			text += ": " + e.Hint
		}
	}
	return fmt.Sprintf("%.500s", text)
}

package mesh

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// NodeID identifies a node of the mesh, across its restarts.
// It is the common name of the node's certificate: 1 to 63 characters of [a-z0-9-],
// starting and ending with a letter or digit (a DNS label, RFC 1123 §2.1).
//
// A node can return with the same ID and an empty disk.
type NodeID string

// Region is the name of a node's location, by the same rules as a NodeID.
// A track crosses to each region once.
type Region string

// RoomName identifies a room in the whole mesh: it is a Project, and the name that the application has chosen in it. Project.ParseRoom and
// Project.Room make one, and Local returns the application's name. Only nodes and their stores get it as a string.
type RoomName string

// Identity is the application's name of a participant: 1 to MaxNameLength bytes of UTF-8, unique within a room.
type Identity string

// ParticipantID identifies one join of an identity ("PA_…"): joining again creates a new ID.
type ParticipantID string

// SourceID identifies a published camera, microphone or screen ("TR_…"). It is unique in the whole mesh.
type SourceID string

// DataTrackID identifies a published data track ("DTR_…"). It is unique in the whole mesh.
type DataTrackID string

// RoomID identifies one life of a room ("RM_…"): opening a closed room again creates a new ID.
type RoomID string

// Limits for all requests to a node. The values are those that LiveKit clients expect of a server.
const (
	MaxNameLength       = 256       // bytes of a room name, an identity or a participant name
	MaxMetadataBytes    = 512 << 10 // bytes of room or participant metadata
	MaxAttributesBytes  = 64 << 10  // bytes of all keys and values of a participant's attributes
	MaxDataBytes        = 65535     // bytes of a data message including its addressing, as announced by a=max-message-size in session descriptions
	MaxSourcesPerMember = 64        // sources that a participant may publish at once
	MaxDataTracks       = 64        // data tracks that a participant may publish at once
)

// Limits for whole messages.
const (
	MaxSignalBytes     = 1 << 20 // of a WebSocket message from a client or an agent's worker; enough for the SDP of a large room
	MaxAPIRequestBytes = 2 << 20 // of a request to the server API; enough for the largest metadata, escaped as JSON
)

// ErrInvalidName is wrapped by all errors of the Parse functions.
var ErrInvalidName = errors.New("invalid name")

// ParseNodeID returns s as a NodeID if it is valid.
func ParseNodeID(s string) (NodeID, error) {
	if err := checkLabel("node ID", s); err != nil {
		return "", err
	}
	return NodeID(s), nil
}

// ParseRegion returns s as a Region if it is valid.
func ParseRegion(s string) (Region, error) {
	if err := checkLabel("region", s); err != nil {
		return "", err
	}
	return Region(s), nil
}

// ParseQualifiedRoom returns s as a RoomName if it is valid. It is for names that another node has sent, never for those of an application.
func ParseQualifiedRoom(s string) (RoomName, error) {
	if err := RoomName(s).Check(); err != nil {
		return "", err
	}
	return RoomName(s), nil
}

// ParseIdentity returns s as an Identity if it is valid.
func ParseIdentity(s string) (Identity, error) {
	if err := checkName("identity", s); err != nil {
		return "", err
	}
	return Identity(s), nil
}

func checkLabel(what, s string) error {
	if len(s) == 0 || len(s) > 63 {
		return fmt.Errorf("%w: %s must have 1 to 63 characters, not %d", ErrInvalidName, what, len(s))
	}
	for i := range len(s) {
		c := s[i]
		switch {
		case c >= 'a' && c <= 'z', c >= '0' && c <= '9':
		case c == '-' && i > 0 && i < len(s)-1:
		default:
			return fmt.Errorf("%w: %s %q may contain only a-z, 0-9 and inner hyphens", ErrInvalidName, what, s)
		}
	}
	return nil
}

func checkName(what, s string) error {
	switch {
	case s == "":
		return fmt.Errorf("%w: %s is empty", ErrInvalidName, what)
	case len(s) > MaxNameLength:
		return fmt.Errorf("%w: %s has %d bytes, at most %d allowed", ErrInvalidName, what, len(s), MaxNameLength)
	case !utf8.ValidString(s):
		return fmt.Errorf("%w: %s is not valid UTF-8", ErrInvalidName, what)
	}
	return nil
}

const idAlphabet = "23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"

// NewID returns prefix followed by 12 random characters (about 70 bits): "PA_", "RM_", "TR_AM", …
func NewID(prefix string) string {
	var b [12]byte
	_, _ = rand.Read(b[:]) // never fails
	for i := range b {
		b[i] = idAlphabet[int(b[i])%len(idAlphabet)]
	}
	return prefix + string(b[:])
}

// NewIDAfter is NewID for an ID that sorts after last, which NewID or NewIDAfter has made with the same prefix. Its first five characters count up
// from those of last, and seven (about 40 bits) are random. The count wraps around after zzzzz.
func NewIDAfter(prefix, last string) string {
	const counted = 5
	id := []byte(NewID(prefix))
	count := id[len(prefix):][:counted]
	copy(count, strings.TrimPrefix(last, prefix))
	for i := counted - 1; i >= 0; i-- {
		next := (strings.IndexByte(idAlphabet, count[i]) + 1) % len(idAlphabet)
		if count[i] = idAlphabet[next]; next > 0 {
			break
		}
	}
	return string(id)
}

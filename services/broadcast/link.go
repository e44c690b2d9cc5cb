package broadcast

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	day         = 24 * time.Hour
	defaultLife = 30 * day
	maxLife     = 365 * day
	keptFor     = maxLife + 30*day

	defaultViewers  = 100
	maxViewers      = 100_000
	maxTitle        = 200 // characters
	maxRoomLinks    = 10
	maxProjectLinks = 10000

	codeLength = 26 // of rand.Text, which has 130 bits
	idBytes    = 12
)

var (
	errNoLink    = httpapi.Coded(http.StatusNotFound, "not_found", "there is no such broadcast", "check that the link is complete")
	errEnded     = httpapi.Coded(http.StatusGone, "ended", "the link is withdrawn or has expired", "ask the host for a new one")
	errNotLive   = httpapi.Coded(http.StatusConflict, "not_live", "nobody is live in the room", "wait until the state is live")
	errFull      = httpapi.Coded(http.StatusConflict, "full", "all places for WebRTC are taken", "play the HLS playlist")
	errManyLinks = httpapi.Coded(http.StatusConflict, "too_many",
		fmt.Sprintf("a room has at most %d links, and a project %d", maxRoomLinks, maxProjectLinks), "withdraw one")
	errEncrypted = httpapi.Coded(http.StatusConflict, "encrypted", "the room is encrypted end to end, so neither nodes nor viewers could decode it",
		"broadcast a room without a passphrase")
	errKeyed = httpapi.Coded(http.StatusConflict, "encrypted", "the call is encrypted end to end, so neither nodes nor viewers could decode it",
		`send "end_encryption":true to turn that off while it is broadcast; everybody in the call is told`)
)

func unavailable(what string) error {
	return httpapi.Coded(http.StatusServiceUnavailable, "unavailable", what, "try again in a moment")
}

func invalid(format string, args ...any) error {
	return httpapi.Coded(http.StatusBadRequest, "invalid", fmt.Sprintf(format, args...), "correct the request")
}

// Link lets its bearers watch a room. A value is replaced, never changed.
type Link struct {
	ID            string
	Code          string // the secret
	Room          mesh.RoomName
	Title         string
	Viewers       int    // by WebRTC, at most
	EndEncryption bool   // A call's devices may be told to stop encrypting.
	Record        bool   `json:",omitempty"` // What is broadcast is kept as a recording.
	Maker         *Maker `json:",omitempty"`
	Version       int64
	CreatedAt     time.Time
	ExpiresAt     time.Time
}

func (l *Link) ended(now time.Time) bool { return !now.Before(l.ExpiresAt) }

// ending returns the next version of a link, which has ended.
func (l *Link) ending() *Link {
	next := *l
	next.Version, next.ExpiresAt, next.Maker = l.Version+1, time.Time{}, nil
	return &next
}

// later returns the later of two versions of a link. Either may be nil.
func later(a, b *Link) *Link {
	if a == nil || b != nil && b.Version > a.Version {
		return b
	}
	return a
}

// idOf returns the ID of a code's link, which gives nobody access and so may be in logs and rosters.
func idOf(code string) string {
	sum := sha256.Sum256([]byte(code))
	return mesh.BroadcastPrefix + hex.EncodeToString(sum[:idBytes])
}

func isID(id string) bool {
	digits, ok := strings.CutPrefix(id, mesh.BroadcastPrefix)
	return ok && len(digits) == 2*idBytes && strings.Trim(digits, "0123456789abcdef") == ""
}

// Change is what a host may change of a link. What is nil stays.
type Change struct {
	Title   *string `json:"title,omitempty"`
	Viewers *int    `json:"webrtc_viewers,omitempty"`
}

func (c *Change) check() error {
	if t := c.Title; t != nil && (utf8.RuneCountInString(*t) > maxTitle || strings.ContainsFunc(*t, unicode.IsControl)) {
		return invalid("title must be one line of at most %d characters", maxTitle)
	}
	if n := c.Viewers; n != nil && (*n < 0 || *n > maxViewers) {
		return invalid("webrtc_viewers is %d, but must be 0 to %d", *n, maxViewers)
	}
	return nil
}

// Terms is what a host says to make a link.
type Terms struct {
	Title         string `json:"title"`
	Viewers       *int   `json:"webrtc_viewers"`
	ExpiresInS    *int64 `json:"expires_in_s"`
	EndEncryption bool   `json:"end_encryption"`
	Record        bool   `json:"record"`
}

// link returns the link of these terms.
func (t *Terms) link(room mesh.RoomName, code string, now time.Time) (*Link, error) {
	l := &Link{
		ID: idOf(code), Code: code, Room: room, Title: t.Title, Viewers: defaultViewers, EndEncryption: t.EndEncryption, Version: 1,
		CreatedAt: now, ExpiresAt: now.Add(defaultLife), Record: t.Record,
	}
	if t.Viewers != nil {
		l.Viewers = *t.Viewers
	}
	if s, most := t.ExpiresInS, int64(maxLife/time.Second); s != nil {
		if *s < 1 || *s > most {
			return nil, invalid("expires_in_s is %d, but must be 1 to %d", *s, most)
		}
		l.ExpiresAt = now.Add(time.Duration(*s) * time.Second)
	}
	return l, (&Change{&l.Title, &l.Viewers}).check()
}

// State says whether there is something to watch.
type State string

// The states. Only Ended is final.
const (
	Waiting State = "waiting"
	Live    State = "live"
	Ended   State = "ended"
)

// Status is a link, and what goes on behind it.
type Status struct {
	Link    *Link
	State   State
	Problem string `json:",omitempty"` // why the room cannot be broadcast; for the host

	WebRTC  int                 `json:",omitempty"` // viewers in the room
	Regions map[mesh.Region]int `json:",omitempty"` // of their edges
	Free    bool                `json:",omitempty"` // a viewer would get a place

	Recording        string `json:",omitempty"` // ID of the copy that is kept
	RecordingProblem string `json:",omitempty"` // why it has not begun

	Egress     string `json:",omitempty"` // ID
	Playlist   string `json:",omitempty"` // a URL, or a path at any node; empty unless HLS runs
	HLSProblem string `json:",omitempty"` // why it does not; for the host
	HLS        int    `json:",omitempty"` // viewers; an estimate unless Sample is 1
	Sample     uint32 // A viewer of HLS reports if this divides its number.
}

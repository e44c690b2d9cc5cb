package audit

import (
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/internal/ratelimit"
)

const (
	readsRepeatAfter = 10 * time.Minute
	maxReadsKept     = 1 << 16
)

// Reads keeps a reader who polls, or a player that seeks, from getting a line for each request. It is safe for
// concurrent use.
type Reads struct {
	latest *ratelimit.Keyed[[sha256.Size]byte]
}

// NewReads returns a Reads that has seen none.
func NewReads() Reads {
	return Reads{ratelimit.NewKeyed[[sha256.Size]byte](ratelimit.Per(1, readsRepeatAfter), maxReadsKept)}
}

// IsNew reports whether an entry is the first of its kind in ten minutes. question is what else tells two reads apart.
func (r Reads) IsNew(e *Entry, question ...string) bool {
	line := []string{e.Project.String(), e.Actor, e.Identity, e.Address, e.Action, e.Object, e.Change, e.Outcome}
	return r.latest.Allow(sha256.Sum256(fmt.Appendf(nil, "%q %q", line, question)), 1, time.Now())
}

// IsRead reports whether an action changes nothing.
func IsRead(action string) bool {
	switch action {
	case ParticipantRead, UserRead, SessionRead, RecordingRead, RecordingDownload, IngressRead, Read:
		return true
	}
	return false
}

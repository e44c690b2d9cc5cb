package ownership

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A mesh should have one group. Two meet if a node founded one while it could not reach the other: after a partition, or with an
// empty disk. By these rules every node finds the same winner, whatever the order of starts and the IDs.

// settledAfter is the age from which a group takes precedence over a new one with more voters.
const settledAfter = time.Hour

// standing is what a node has found out about a group.
type standing struct {
	id      string
	voters  int    // in its configuration
	here    int    // live voters, with or without the log
	logs    int    // live voters that have the log; 0 if too many others were removed for the group to continue
	index   uint64 // last entry of the longest of these logs
	founded time.Time
	holders []mesh.NodeID // the live voters that have the log
	members []mesh.NodeID // all voters
}

// settled reports whether a group can elect a leader and has a history to lose when it meets t: it is not new at the given time, or t
// was founded later by its own voters, who must have lost their disks.
func (s standing) settled(t standing, now time.Time) bool {
	origin := s.founded.Before(t.founded) && slices.ContainsFunc(s.members, func(id mesh.NodeID) bool { return slices.Contains(t.members, id) })
	return 2*s.here > s.voters && (origin || now.Sub(s.founded) > settledAfter)
}

// beats reports whether group s stays when it meets group t. A group without the log on a live voter never wins. A new group gives
// way to an old one that works: its founder has probably lost its disk, and other nodes joined only because they found no other
// group. Between two old or two new groups, the one with more live voters stays, then the older one, then the one with the longer
// log.
func (s standing) beats(t standing, now time.Time) bool {
	for _, c := range []struct{ s, t bool }{
		{s.logs > 0, t.logs > 0},
		{s.settled(t, now), t.settled(s, now)},
		{s.here > t.here, t.here > s.here},
		{s.founded.Before(t.founded), t.founded.Before(s.founded)},
		{s.index > t.index, t.index > s.index},
	} {
		if c.s != c.t {
			return c.s
		}
	}
	return s.id < t.id
}

// A group's ID contains the time of its founding. The stored ID of a group that an early release founded has none.
const (
	foundedPrefix   = "RC_zz"
	refoundedPrefix = "RC_11"
	foundedDigits   = 9 // for the seconds since 1970 in hexadecimal
)

func newClusterID(prefix string, now time.Time) string {
	return fmt.Sprintf("%s%0*x%s", prefix, foundedDigits, max(now.Unix(), 0), mesh.NewID(""))
}

// foundedAt returns when a group was founded. It returns the zero time for groups of earlier releases, which are older than any
// other.
func foundedAt(id string) time.Time {
	for _, prefix := range []string{foundedPrefix, refoundedPrefix} {
		rest, ok := strings.CutPrefix(id, prefix)
		if !ok || len(rest) <= foundedDigits {
			continue
		}
		if seconds, err := strconv.ParseInt(rest[:foundedDigits], 16, 64); err == nil {
			return time.Unix(seconds, 0)
		}
	}
	return time.Time{}
}

package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// A mesh should have one group. Two meet if a node founded one while it could not reach the other: after a partition, or with an
// empty disk. By these rules every node finds the same winner, whatever the order of starts and the IDs.

// settledAfter is the age from which a group is no longer taken for an accident.
const settledAfter = time.Hour

// groupStatus is what a node has found out about a group.
type groupStatus struct {
	id        string
	founded   time.Time
	refounded bool   // it has replaced a lost group
	voters    int    // in its latest known configuration; 0 if nobody knows one
	here      int    // live voters, with or without the log
	logs      int    // live voters with a complete log
	index     uint64 // the latest entry that any node has, in its log or its view
	led       bool   // a node says that it leads

	members    []mesh.NodeID // all voters
	away       []mesh.NodeID // voters that do not answer, and may return with the log
	recovering []mesh.NodeID // live voters without a complete log
	nodes      []mesh.NodeID // the nodes that have answered as part of the group
}

// quorate reports whether the group has a leader, or can elect one.
func (s groupStatus) quorate() bool { return s.led || 2*s.logs > s.voters }

// intact reports whether the live voters have all committed entries between them.
func (s groupStatus) intact() bool { return s.logs > 0 && 2*s.logs >= s.voters }

// lost reports whether the group can never elect a leader, and no further copy of its log can turn up.
func (s groupStatus) lost() bool { return !s.quorate() && len(s.away) == 0 }

// empty reports whether nothing is known of the group, or nothing is left of it.
func (s groupStatus) empty() bool { return s.lost() && s.logs == 0 && s.index == 0 }

func (s groupStatus) settled(now time.Time) bool { return now.Sub(s.founded) > settledAfter }

// beats reports whether group s stays when it meets group t.
func (s groupStatus) beats(t groupStatus, now time.Time) bool {
	switch {
	case s.empty() != t.empty():
		return t.empty()
	case s.founded.Before(t.founded):
		return s.outlasts(t, now)
	case t.founded.Before(s.founded):
		return !t.outlasts(s, now)
	}
	return cmp.Or(cmp.Compare(s.here, t.here), cmp.Compare(s.index, t.index), cmp.Compare(t.id, s.id)) > 0
}

// outlasts reports whether group s stays when it meets a younger one.
func (s groupStatus) outlasts(young groupStatus, now time.Time) bool {
	asLarge := s.here >= young.here
	switch {
	case young.refounded: // It continues s, unless its founder was wrong to give that up.
		return s.quorate() && (asLarge || !young.settled(now) || !young.quorate())
	case young.settled(now): // Both have a history to lose.
		return s.intact() && (asLarge || !young.intact())
	}
	// The founder of a new group has probably lost its disk, and others have joined it for want of s. The exception is a machine that
	// brings its data folder from elsewhere into a new mesh.
	related := slices.ContainsFunc(s.members, func(id mesh.NodeID) bool { return slices.Contains(young.members, id) })
	return related || asLarge || young.voters == 1 || 2*s.here > s.voters && (s.voters > 1 || s.settled(now))
}

// A group's ID contains the time of its founding. The stored ID of a group that an early release founded has none.
const (
	foundedPrefix   = "RC_zz"
	refoundedPrefix = "RC_11"
	emptySuffix     = "_0" // of a refounded group that has got nothing from the lost one
	foundedDigits   = 9    // for the seconds since 1970 in hexadecimal
)

func newClusterID(prefix string, now time.Time) string {
	return fmt.Sprintf("%s%0*x%s", prefix, foundedDigits, max(now.Unix(), 0), mesh.NewID(""))
}

// Founded returns the second in which the group with an ID began with an empty table. It returns the zero time for a group that continues
// a lost one, or that an early release founded.
func Founded(id string) time.Time {
	if strings.HasPrefix(id, refoundedPrefix) && !strings.HasSuffix(id, emptySuffix) {
		return time.Time{}
	}
	return foundedAt(id)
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

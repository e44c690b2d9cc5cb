package backup

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestNodeThatLeavesDuringABackupIsMissingOnce(t *testing.T) {
	s := &Service{deps: Deps{Absent: func() map[mesh.NodeID]time.Time { return map[mesh.NodeID]time.Time{"eu-1": time.Now()} }}}
	m := new(Manifest)
	m.fail("node eu-1", errors.New("node eu-1 does not answer"))
	s.noteAbsent(m)
	require.Len(t, m.LeftOut, 1)
	require.False(t, m.Complete())
}

// Gossip does not record every contact, so the node may have been live later.
func TestLastSeenIsALowerBound(t *testing.T) {
	s := &Service{deps: Deps{Absent: func() map[mesh.NodeID]time.Time { return map[mesh.NodeID]time.Time{"eu-1": time.Unix(0, 0)} }}}
	m := new(Manifest)
	s.noteAbsent(m)
	require.Contains(t, m.LeftOut[0].Why, "left the mesh after 1970-01-01 00:00:00 UTC")
}

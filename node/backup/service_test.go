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

package previous

import (
	"fmt"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// TooOld returns a warning if members are of a release before the previous one, or "". Those lack marks that d655461 always sets.
func TooOld(members []mesh.NodeInfo) string {
	var first *mesh.NodeInfo
	count := 0
	for i := range members {
		if m := &members[i]; m.Incarnation == 0 && (!m.CountsTokens || !m.KeepsSettings || !m.MovesParticipants) {
			if count++; first == nil {
				first = m
			}
		}
	}
	if first == nil {
		return ""
	}
	return fmt.Sprintf("node %s (version %q; %d such nodes in all) runs a release before d655461, which does not work in one mesh with this one: "+
		"upgrade all nodes to d655461 first, and only then to this release", first.ID, first.Version, count)
}

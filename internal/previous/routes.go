package previous

import "github.com/meridian-sfu/meridian/internal/mesh"

// Flat reports whether a member is of the previous release, which takes no part in the tree of a region.
func Flat(m *mesh.NodeInfo) bool { return m.Incarnation == 0 }

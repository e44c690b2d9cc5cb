//go:build long

package upstream

import "testing"

// With 64 nodes in a region, the tree has three levels.
func TestLargeTreeGrowsAndHeals(t *testing.T) { treeGrowsAndHeals(t, 16, 64) }

//go:build long

package siting

import (
	"testing"

	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// docs/planning/plan.md has the figures that this test logs.
func TestManyChoicesAreNearTheBestOfAllSets(t *testing.T) {
	testneed.WithoutRace(t)
	compareWithAllSets(t, 200, 18, 12)
	compareWithAllSets(t, 100, 34, 5)
	compareWithAllSets(t, 30, 83, 4)
}

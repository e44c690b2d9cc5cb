//go:build long

package sim

import (
	"math/rand/v2"
	"testing"
)

func TestFreshSeeds(t *testing.T) { checkSeeds(t, uint64(rand.Uint32()), 20) }

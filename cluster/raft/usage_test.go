package raft

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestNoProjectTakesTheWholeTable(t *testing.T) {
	// fill returns how many rooms with settings of a size a project can open in a table with some load.
	fill := func(all *load, p mesh.Project, size int, multiTenant bool) (rooms int) {
		growth := growthOf(command{kind: opClaim, room: "room", id: "RM_123456789012", node: "a", settings: strings.Repeat("m", size)}, Entry{})
		var own load
		for checkShare(p, own, *all, growth, multiTenant) == nil {
			own, *all = own.plus(growth), all.plus(growth)
		}
		require.ErrorIs(t, checkShare(p, own, *all, growth, multiTenant), ErrTableFull)
		require.NoError(t, checkShare(p, own, *all, load{}, multiTenant))
		return own.rooms
	}
	for size, want := range map[int][3]int{ // alone, the default project among others, another project
		20:        {200_000, 175_000, 100_000},
		2 << 10:   {159_176, 139_279, 31_835},
		512 << 10: {512, 448, 64},
	} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			require.Equal(t, want[0], fill(new(load), mesh.DefaultProject, size, false))
			require.Equal(t, want[2], fill(new(load), "shop", size, true))
			var all load
			require.Equal(t, want[1], fill(&all, mesh.DefaultProject, size, true))
			for _, p := range []mesh.Project{"shop", "radio", "school"} {
				require.Positive(t, fill(&all, p, size, true), p)
			}
		})
	}
}

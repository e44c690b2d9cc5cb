package registry

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
)

func TestProjectsThatAreBeingDeletedDoNotCount(t *testing.T) {
	inMesh(t, func(t *testing.T, m *testMesh) {
		a := m.start("a", key1, "", true)
		for i := range project.Max {
			r, err := a.keys.seal(&project.Project{ID: mesh.Project(fmt.Sprint("p", i)), State: project.Deleting, Version: 1})
			require.NoError(t, err)
			require.NoError(t, a.store.Put(t.Context(), r))
		}
		synctest.Wait()
		a.create(t, "new")
	})
}

func TestNewNamesHaveNoControlCharacters(t *testing.T) {
	inMesh(t, func(t *testing.T, m *testMesh) {
		a := m.start("a", key1, "", true)
		for _, name := range []string{"Shop\x1b[2J", "two\nlines", "\u009b31m"} {
			_, err := a.Create(t.Context(), &project.Project{ID: "shop", Name: name})
			require.ErrorContains(t, err, "name: must not have control characters")
		}

		stored := &project.Project{ID: "old", Name: "Old\x1b", State: project.Active, Version: 1, Keys: []project.Key{newKey("old")}}
		stored.Keys[0].Name = "key\x1b"
		r, err := a.keys.seal(stored)
		require.NoError(t, err)
		require.NoError(t, a.store.Put(t.Context(), r))
		synctest.Wait()
		require.NoError(t, a.edit(t, "old", func(p *project.Project) { p.State = project.Suspended }), "stored names block no change")
		require.ErrorContains(t, a.edit(t, "old", func(p *project.Project) { p.Name += "er" }), "control characters")
		require.ErrorContains(t, a.edit(t, "old", func(p *project.Project) {
			p.Keys = append(p.Keys, newKey("old"))
			p.Keys[1].Name = "key\x1b"
		}), "keys[1].name: must not have control characters")
	})
}

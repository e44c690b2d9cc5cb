package recording

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestErasureFindsEveryViewerOfALargeRecording(t *testing.T) {
	inMeshOf(t, "a", nil, func(t *testing.T, m *testMesh) {
		var crowd []mesh.Participant
		for i := range maxNamed + 10 {
			name := fmt.Sprint("viewer-", i)
			crowd = append(crowd, mesh.Participant{ID: mesh.ParticipantID("PA_" + name), Identity: mesh.Identity(name)})
		}
		crowd[len(crowd)-1].Attributes = map[string]string{mesh.UserAttribute: "zoe"}
		m.locked(func() { m.people = slices.Concat(m.people, crowd) })
		room := ofAda()
		room.Kind, room.Sources = OfRoom, nil
		id := m.a.record(room)
		time.Sleep(3 * time.Second)
		check := func() {
			for user, want := range map[string][]string{
				"viewer-0": {id}, fmt.Sprint("viewer-", maxNamed+5): {id}, "zoe": {id}, "stranger": nil,
			} {
				listed, err := m.a.EraseIn(t.Context(), mesh.DefaultProject, user)
				require.NoError(t, err)
				require.Equal(t, want, listed, user)
			}
		}
		check()
		m.a.end(id)
		check()
		check()
	})
}

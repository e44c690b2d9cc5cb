package localroom

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/room"
)

func TestCodecFor(t *testing.T) {
	first, second := mesh.Source{ID: "TR_a"}, mesh.Source{ID: "TR_a2"}
	for _, tc := range []struct {
		forAll, needs, refused bool
		want                   mesh.SourceID
	}{
		{want: first.ID},
		{needs: true, want: second.ID},
		{forAll: true, want: second.ID},
		{forAll: true, refused: true, want: first.ID},
	} {
		s := &seat{backups: newBackups()}
		s.backups.refused[first.ID] = tc.refused
		if tc.needs {
			s.record.BackupsWanted = []mesh.SourceID{first.ID}
		}
		alice := mesh.Participant{Sources: []mesh.Source{first}, Backups: []mesh.Backup{{Of: "TR_b"}, {Of: first.ID, ForAll: tc.forAll, Source: second}}}
		require.Equal(t, tc.want, s.codecFor(alice, first).ID, "%+v", tc)
		require.Equal(t, first.ID, s.codecFor(mesh.Participant{}, first).ID, "no backup is published")
	}
}

func TestShouldRegress(t *testing.T) {
	for _, tc := range []struct {
		policy      mesh.BackupPolicy
		people      int
		needed, all bool
	}{
		{mesh.PreferRegression, regressionThreshold - 1, true, true},
		{mesh.PreferRegression, regressionThreshold, true, false},
		{mesh.PreferRegression, 2, false, false},
		{mesh.Simulcast, 2, true, false},
		{mesh.Regression, 2 * regressionThreshold, true, true},
		{mesh.Regression, 2, false, false},
	} {
		r := &Room{state: room.New("x")}
		for i := range tc.people {
			r.state.Upsert(mesh.Participant{ID: mesh.ParticipantID(rune('a' + i)), Identity: mesh.Identity(rune('a' + i))})
		}
		s := &Session{seat: &seat{room: r, backups: newBackups()}}
		s.record.Sources = []mesh.Source{{ID: "TR_V", BackupPolicy: tc.policy}}
		s.backups.requested["TR_V"] = tc.needed
		require.Equal(t, tc.all, s.shouldRegress("TR_V"), "%+v", tc)
		require.False(t, s.shouldRegress("TR_gone"))
	}
}

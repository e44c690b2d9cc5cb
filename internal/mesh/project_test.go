package mesh

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoNamePassesForOneOfAnotherProject(t *testing.T) {
	seen := map[RoomName]bool{}
	for _, p := range []Project{DefaultProject, "shop", "shop-2"} {
		for _, name := range []string{
			"standup", "shop/standup", "/standup", "default/standup", qualifier, qualifier + "/standup", string(Project("shop").Room("standup")),
			strings.Repeat("x", MaxNameLength),
		} {
			room, err := p.ParseRoom(name)
			require.NoError(t, err)
			require.NoError(t, room.Check())
			require.Equal(t, p, room.Project())
			require.Equal(t, name, room.Local())
			require.False(t, seen[room], "%q", room)
			seen[room] = true
		}
	}
	require.Equal(t, RoomName("standup"), DefaultProject.Room("standup"), "nodes and files of earlier releases know it by this name")
}

func TestMalformedQualifiedNames(t *testing.T) {
	for _, room := range []RoomName{"", qualifier, qualifier + "shop", qualifier + "shop/", qualifier + "Shop/a", qualifier + "default/a", qualifier + "/a"} {
		require.ErrorIs(t, room.Check(), ErrInvalidName, "%q", room)
	}
}

func TestProjectAsText(t *testing.T) {
	text, err := json.Marshal([]Project{DefaultProject, "shop"})
	require.NoError(t, err)
	require.JSONEq(t, `["default","shop"]`, string(text))
	var back []Project
	require.NoError(t, json.Unmarshal(text, &back))
	require.Equal(t, []Project{DefaultProject, "shop"}, back)
	for _, bad := range []string{"", "-", "a/b", "a_b", "Shop", "=a", strings.Repeat("a", MaxProjectLength+1)} {
		_, err := ParseProject(bad)
		require.ErrorIs(t, err, ErrInvalidName, bad)
	}
}

func FuzzRoomName(f *testing.F) {
	f.Add("shop", "standup")
	f.Add("default", qualifier+"shop/standup")
	f.Fuzz(func(t *testing.T, id, name string) {
		if room := RoomName(name); room.Check() == nil {
			require.Equal(t, room, room.Project().Room(room.Local()))
		}
		p, err := ParseProject(id)
		if room, bad := p.ParseRoom(name); err == nil && bad == nil {
			require.Equal(t, p, room.Project())
			require.Equal(t, name, room.Local())
			require.LessOrEqual(t, len(room), MaxQualifiedLength)
		}
	})
}

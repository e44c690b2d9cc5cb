package directory

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestOneProjectCannotTakeAllRoomsOfANode(t *testing.T) {
	withCluster(t, []mesh.NodeID{"a"}, func(c *testMesh) {
		a := c.nodes["a"]
		a.mu.Lock()
		a.cfg.MaxRooms = 40
		a.mu.Unlock()
		fill := func(p mesh.Project) (rooms int) {
			for ; ; rooms++ {
				if _, err := a.Create(c.t.Context(), mesh.Room{Name: p.Room(fmt.Sprint(rooms)), EmptyTimeout: time.Hour}); err != nil {
					require.ErrorIs(c.t, err, ErrUnavailable)
					return rooms
				}
			}
		}
		require.Equal(c.t, 40, fill("loud"))
		require.Equal(c.t, 2, fill("quiet"))
		require.NoError(c.t, a.EndRoom(c.t.Context(), mesh.Project("quiet").Room("0")))
		c.pass(time.Second)
		require.Equal(c.t, 2, fill("quiet"))
	})
}

func TestOneProjectCannotTakeAllRequestsToAnOwner(t *testing.T) {
	withCluster(t, abc, func(c *testMesh) {
		loud, quiet := mesh.Project("loud").Room("r"), mesh.Project("quiet").Room("r")
		for _, name := range []mesh.RoomName{loud, quiet} {
			_, err := c.nodes["a"].Create(c.t.Context(), mesh.Room{Name: name, EmptyTimeout: time.Hour})
			require.NoError(c.t, err)
		}
		c.pass(time.Second)
		c.slowTable.Store(true)
		var flood sync.WaitGroup
		defer flood.Wait()
		for i := range maxRequests + 100 {
			flood.Go(func() { _, _ = c.nodes["b"].UpdateRoom(c.t.Context(), loud, strings.Repeat("m", 1+i%9)) })
		}
		c.pass(time.Second)
		_, err := c.nodes["b"].Directory.Participants(c.t.Context(), quiet)
		require.NoError(c.t, err)
	})
}

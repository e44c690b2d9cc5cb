package test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A project that has used up its space in Raft is told so at once, loses nothing, and stops no other.
func TestProjectOutOfSpace(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		const fit = 67 // 32 MiB
		long := strings.Repeat("m", 500_000)
		n := startProjectMesh(t, func(*node.Config) {}, "us-east")[0]
		shop, radio := n.newApplication(t, "shop").roomService(n), n.newApplication(t, "radio").roomService(n)
		name := func(i int) string { return fmt.Sprint("room-", i) }
		update := func(i int) error {
			_, err := shop.UpdateRoomMetadata(t.Context(), &livekit.UpdateRoomMetadataRequest{Room: name(i), Metadata: long})
			return err
		}
		isRefusal := func(err error) bool {
			return assert.ErrorContains(t, err, "resource_exhausted") &&
				assert.ErrorContains(t, err, "project shop has space for 32 MiB of room metadata")
		}
		for i := range fit + 5 {
			_, err := shop.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: name(i), Metadata: "short", EmptyTimeout: 3600})
			require.NoError(t, err)
			if i < fit-3 {
				require.NoError(t, update(i))
			}
		}
		// Eight writes at once, of which each would fit alone.
		var writers sync.WaitGroup
		results := make([]error, fit+5)
		for i := fit - 3; i < len(results); i++ {
			writers.Go(func() { results[i] = update(i) })
		}
		writers.Wait()
		var refused []int
		for i := fit - 3; i < len(results); i++ {
			want := long
			if results[i] != nil && isRefusal(results[i]) {
				want, refused = "short", append(refused, i)
			}
			list, err := shop.ListRooms(t.Context(), &livekit.ListRoomsRequest{Names: []string{name(i)}})
			require.NoError(t, err)
			require.True(t, list.Rooms[0].Metadata == want, "%s after %v", name(i), results[i])
		}
		require.Len(t, refused, 5)

		began := time.Now()
		isRefusal(update(refused[0]))
		_, err := shop.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "late", Metadata: long})
		isRefusal(err)
		require.Less(t, time.Since(began), 2*time.Second) // virtual time
		list, err := shop.ListRooms(t.Context(), &livekit.ListRoomsRequest{Names: []string{"late"}})
		require.NoError(t, err)
		require.Empty(t, list.Rooms)

		_, err = radio.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "late", Metadata: long})
		require.NoError(t, err)
		_, err = shop.CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "small", Metadata: "short"})
		require.NoError(t, err)
		_, err = shop.DeleteRoom(t.Context(), &livekit.DeleteRoomRequest{Room: name(0)})
		require.NoError(t, err)
		require.NoError(t, update(refused[0]))
	})
}

package test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
)

// Three microphones in a room where one participant is heard at a time. Audio of the silent ones reaches no other node and no client. When a participant
// starts to speak, the audio is forwarded immediately, also to the other region, and every client receives the active speaker.
func TestOnlySpeakersAreForwarded(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Rooms.Speakers = 1 }, "us-east", "eu-west")
		people := []*person{
			join(t, nodes[0], "debate", "alice", personOptions{}),
			join(t, nodes[0], "debate", "bob", personOptions{}),
			join(t, nodes[1], "debate", "chandra", personOptions{}),
		}
		alice, bob, chandra := people[0], people[1], people[2]
		chandra.gets(t, alice, bob)
		speaks := func(level map[*person]int32) {
			for p, l := range level {
				p.level.Store(l + 1)
			}
		}
		silent := func(to, from *person) func() bool {
			return func() bool {
				was := to.counter(from.name, "audio").Load()
				time.Sleep(500 * time.Millisecond)
				return to.counter(from.name, "audio").Load() == was
			}
		}
		shown := func(to *person, who ...*person) func() bool {
			return func() bool {
				var names []string
				for _, p := range to.ActiveSpeakers() {
					names = append(names, p.Identity())
				}
				var want []string
				for _, p := range who {
					want = append(want, p.name)
				}
				return len(names) == len(want) && (len(want) == 0 || names[0] == want[0])
			}
		}
		eventually := func(what string, f func() bool) {
			t.Helper()
			require.Eventually(t, f, patience(t), 50*time.Millisecond, what)
		}
		speaks(map[*person]int32{alice: 30, bob: 90, chandra: 90})
		eventually("bob says nothing", silent(chandra, bob))
		eventually("nor on his own node", silent(alice, bob))
		for _, p := range people {
			eventually("alice is shown to "+p.name, shown(p, alice))
		}
		require.False(t, silent(chandra, alice)())

		speaks(map[*person]int32{alice: 90, bob: 30})
		eventually("alice falls silent", silent(chandra, alice))
		require.False(t, silent(chandra, bob)())
		for _, p := range people {
			eventually("bob is shown to "+p.name, shown(p, bob))
		}
		speaks(map[*person]int32{bob: 90})
		for _, p := range people {
			eventually("nobody is shown to "+p.name, shown(p))
		}
		alice.Disconnect()
		bob.Disconnect()
		chandra.Disconnect()
	})
}

// Screen audio does not count as speech: it is always forwarded, even if it is quiet, in addition to the speakers, and its publisher is not an active
// speaker.
func TestScreenAudioIsAlwaysForwarded(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMeshWith(t, func(c *node.Config) { c.Rooms.Speakers = 1 }, "us-east", "eu-west")
		alice := join(t, nodes[0], "cinema", "alice", personOptions{})
		bob := join(t, nodes[0], "cinema", "bob", personOptions{silent: true})
		chandra := join(t, nodes[1], "cinema", "chandra", personOptions{})
		chandra.gets(t, alice)
		alice.level.Store(30 + 1)
		chandra.level.Store(90 + 1)
		var film atomic.Int32
		film.Store(60 + 1)
		bob.share(t, &film)
		heard := func() {
			t.Helper()
			sound := chandra.counter("bob", "audio")
			before := sound.Load()
			require.Eventually(t, func() bool { return sound.Load() > before+20 }, patience(t), 10*time.Millisecond)
		}
		heard()
		film.Store(10 + 1)
		heard()
		require.Eventually(t, func() bool {
			speakers := chandra.ActiveSpeakers()
			return len(speakers) == 1 && speakers[0].Identity() == "alice"
		}, patience(t), 10*time.Millisecond)
	})
}

package room

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func listener(i int) mesh.Participant {
	return mesh.Participant{
		ID: mesh.ParticipantID(fmt.Sprint("P", i)), Identity: mesh.Identity(fmt.Sprint("i", i)), Node: mesh.NodeID(fmt.Sprint("n", i%3)), Version: 1,
		State: mesh.StateActive, Permission: mesh.Permission{CanSubscribe: true}, JoinedAt: time.Unix(int64(i), 0),
	}
}

// enter adds a listener. Every third one is local.
func enter(r *Room, i int) []Effect {
	if i%3 == 0 {
		return r.Attach(listener(i), Options{AutoSubscribe: true})
	}
	return r.Upsert(listener(i))
}

// audienceOf returns a large room with a speaker and some listeners.
func audienceOf(listeners int) *Room {
	r := New("r")
	r.GatherAbove(1)
	r.Upsert(mesh.Participant{ID: "S", Identity: "speaker", Node: "n1", Version: 1, Publisher: true, Sources: []mesh.Source{{ID: "T"}}})
	for i := range listeners {
		enter(r, i)
	}
	r.Flush()
	return r
}

func announcements(effects []Effect) (list []ParticipantsChanged) {
	for _, e := range effects {
		if e, ok := e.(ParticipantsChanged); ok {
			list = append(list, e)
		}
	}
	return list
}

func TestListenersAreAnnouncedTogether(t *testing.T) {
	r := audienceOf(3000)
	for i := range 300 {
		require.Empty(t, announcements(enter(r, 3000+i)))
		require.Empty(t, announcements(r.Remove(listener(i).ID, 1)))
	}
	enter(r, 5000)
	r.Remove(listener(5000).ID, 1) // nobody has heard of it
	sent := announcements(r.Flush())
	require.Len(t, sent, 2, "departures, and joins")
	for _, e := range sent {
		require.Len(t, e.To, 1000)
		require.Len(t, e.Participants, 300)
	}
	require.False(t, r.Gathered())
	require.Equal(t, Counts{Participants: 3001, Publishers: 1}, r.Counts())
}

func TestPublishersAreNotGathered(t *testing.T) {
	r := audienceOf(30)
	enter(r, 31)
	p := listener(1)
	p.Version, p.Publisher, p.Sources = 2, true, []mesh.Source{{ID: "U"}}
	effects := r.Upsert(p)
	require.Equal(t, listener(31).ID, effects[0].(ParticipantsChanged).Participants[0].ID, "what was gathered comes first")
	require.Equal(t, []mesh.Participant{p}, effects[1].(ParticipantsChanged).Participants)
	require.IsType(t, Attach{}, effects[2])
}

func TestSenderOfDataIsIntroduced(t *testing.T) {
	r := audienceOf(30)
	enter(r, 31)
	require.Empty(t, r.Introduce(listener(1).ID))
	require.Len(t, r.Introduce(listener(31).ID), 1)
}

// BenchmarkListener measures one join and one departure in an audience.
func BenchmarkListener(b *testing.B) {
	for _, size := range []int{1000, 10000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			r := audienceOf(size)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				enter(r, size+i)
				r.Remove(listener(i).ID, 1)
				if r.RemoteNodes(); i%size == 0 {
					r.Flush()
				}
			}
		})
	}
}

// Clients know participants by identity, and take a record with their own identity for theirs. Whatever happens in a room that is large at
// times, each has the true list after a Flush, also if it joined with the list of another client at the same revision.
func TestGatheredListsAreTrue(t *testing.T) {
	for seed := range uint64(200) {
		rng, r := rand.New(rand.NewPCG(seed, 2)), New("r")
		r.GatherAbove(4)
		known := map[mesh.ParticipantID]map[mesh.Identity]mesh.Participant{}
		learn := func(to mesh.ParticipantID, ps []mesh.Participant) {
			own, here := r.Participant(to)
			for _, p := range ps {
				switch {
				case !here:
				case p.Identity == own.Identity:
					require.Equal(t, own.ID, p.ID, "seed %d", seed)
					require.NotEqual(t, mesh.StateDisconnected, p.State, "seed %d", seed)
				case p.State == mesh.StateDisconnected:
					delete(known[to], p.Identity)
				default:
					known[to][p.Identity] = p
				}
			}
		}
		apply := func(effects []Effect) {
			for _, e := range effects {
				switch e := e.(type) {
				case ParticipantsChanged:
					for _, to := range e.To {
						learn(to, e.Participants)
					}
				case Attach:
					require.Contains(t, known[e.Subscriber], e.Publisher.Identity, "seed %d", seed)
				}
			}
		}
		vary := func(p *mesh.Participant) {
			p.State, p.Permission.Hidden, p.Sources = mesh.ParticipantState(1+rng.IntN(2)), rng.IntN(6) == 0, nil
			if rng.IntN(15) == 0 {
				p.Publisher, p.Sources = true, []mesh.Source{{ID: mesh.SourceID("T" + p.ID)}}
			}
		}
		var roster []mesh.Participant
		var rosterAt uint64
		for step := range 300 {
			all := slices.Collect(r.All())
			p := listener(step)
			p.Identity = mesh.Identity(fmt.Sprint("i", rng.IntN(10)))
			switch n := rng.IntN(10); {
			case n < 2 || len(all) == 0:
				vary(&p)
				apply(r.Upsert(p))
			case n < 4:
				p.State = mesh.StateJoined
				effects := r.Attach(p, Options{AutoSubscribe: true})
				list := r.Visible(p.ID)
				if revision, shared := r.Revision(p.Identity); shared && revision == rosterAt {
					list = roster
				} else if shared {
					roster, rosterAt = list, revision
				}
				known[p.ID] = map[mesh.Identity]mesh.Participant{}
				learn(p.ID, list)
				apply(effects)
			case n < 5:
				apply(r.Remove(all[rng.IntN(len(all))].ID, 1))
			case n < 9:
				p = all[rng.IntN(len(all))].Clone()
				p.Version++
				vary(&p)
				apply(r.Upsert(p))
			default:
				apply(r.Flush())
				var counts Counts
				for _, p := range all {
					if !p.Permission.Hidden {
						counts.Participants++
						require.True(t, p.State != mesh.StateActive || r.byID[p.ID].announced, "seed %d", seed)
					}
					if r.IsLocal(p.ID) {
						require.ElementsMatch(t, r.Visible(p.ID), slices.Collect(maps.Values(known[p.ID])), "seed %d", seed)
					}
				}
				require.Equal(t, counts.Participants, r.Counts().Participants)
			}
		}
	}
}

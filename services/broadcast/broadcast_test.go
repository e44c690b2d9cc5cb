package broadcast

import (
	"crypto/rand"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testdb"
)

// Viewers come, vanish before they join, leave and return with their old tokens, while the station sees the roster only now and then.
func TestPlacesNeverExceedTheNumber(t *testing.T) {
	for seed := range uint64(50) {
		random, now, limit := mathrand.New(mathrand.NewPCG(seed, 0)), time.Unix(0, 0), 1+int(seed%7)
		var p places
		room, holding, fullest := map[mesh.Identity]viewer{}, map[mesh.Identity]time.Time{}, 0
		for step := range 2000 {
			now = now.Add(50 * time.Millisecond)
			who := mesh.Identity(fmt.Sprint(random.IntN(12)))
			switch _, in := room[who]; random.IntN(5) {
			case 0, 1:
				if !in && p.take(who, limit, now) {
					holding[who] = now.Add(reservedFor)
				}
			case 2:
				if now.Before(holding[who]) {
					room[who] = viewer{mesh.ParticipantID(fmt.Sprint(step)), now}
					delete(holding, who)
				}
			case 3:
				delete(room, who)
			default:
				require.Empty(t, p.see(maps.Clone(room), limit, now), "seed %d", seed)
			}
			require.LessOrEqual(t, len(room), limit, "seed %d, step %d", seed, step)
			fullest = max(fullest, len(room))
		}
		require.GreaterOrEqual(t, fullest, min(limit, 4), "seed %d", seed)
		p.see(nil, limit, now.Add(reservedFor+1))
		require.Zero(t, p.taken, "all places return")
	}
}

func TestLatestViewersLoseTheirPlaces(t *testing.T) {
	var p places
	at := time.Unix(0, 0)
	room := map[mesh.Identity]viewer{"c": {"1", at}, "b": {"2", at.Add(1)}, "a": {"3", at.Add(2)}}
	require.Equal(t, []mesh.Identity{"b", "a"}, p.see(room, 1, at))
	require.False(t, p.take("d", 1, at))
}

func TestAudienceIsEstimatedFromFewReports(t *testing.T) {
	for _, size := range []int{0, 1, maxSampled, 3000, 200_000} {
		random, now := mathrand.New(mathrand.NewPCG(uint64(size), 1)), time.Unix(0, 0)
		numbers := make([]uint32, size)
		for i := range numbers {
			numbers[i] = random.Uint32()
		}
		var a audience
		round := func(watching []uint32) (reports int) {
			now = now.Add(15 * time.Second)
			for _, n := range watching {
				if n%a.sample() == 0 {
					a.add(n, now)
					reports++
				}
			}
			a.expire(now)
			return reports
		}
		round(numbers)
		require.LessOrEqual(t, round(numbers), maxSampled)
		if size <= maxSampled {
			require.Equal(t, size, a.size())
		} else {
			require.InEpsilon(t, size, a.size(), 0.25)
		}
		for range 40 {
			round(numbers[:min(size, 5)])
		}
		require.Equal(t, min(size, 5), a.size(), "the count is exact again when most of %d have left", size)
	}
}

func TestAudienceBoundsChosenNumbers(t *testing.T) {
	var a audience
	for n := range uint32(4000) {
		a.add(n*maxSample, time.Unix(0, 0))
	}
	require.Len(t, a.heard, maxSampled)
}

func TestBadTermsOfABroadcastNameTheField(t *testing.T) {
	for field, terms := range map[string][]Terms{
		"title":          {{Title: strings.Repeat("é", maxTitle+1)}, {Title: "a\nb"}, {Title: "\x00"}},
		"webrtc_viewers": {{Viewers: new(-1)}, {Viewers: new(maxViewers + 1)}},
		"expires_in_s":   {{ExpiresInS: new(int64(0))}, {ExpiresInS: new(int64(1) << 62)}},
	} {
		for _, bad := range terms {
			_, err := bad.link("room", rand.Text(), time.Now())
			require.ErrorContains(t, err, field)
		}
	}
}

func TestLinksToWatchAreChangedOnlyByTheirRoom(t *testing.T) {
	t.Run("sqlite", func(t *testing.T) { changeLinks(t, sqldb.Config{File: filepath.Join(t.TempDir(), "db"), Create: true}) })
	t.Run("postgres", func(t *testing.T) { changeLinks(t, sqldb.Config{Postgres: testdb.Postgres(t), Create: true}) })
}

func changeLinks(t *testing.T, cfg sqldb.Config) {
	engine, err := sqldb.Open(t.Context(), cfg)
	require.NoError(t, err)
	defer engine.Close()
	now := time.UnixMilli(1e12).UTC()
	do := func(q query) []*Link {
		q.Now = now
		links, err := q.execute(t.Context(), engine)
		require.NoError(t, err)
		return links
	}
	add := func(room mesh.RoomName) (*Link, []*Link) {
		l, err := (&Terms{Title: "Keynote", EndEncryption: true}).link(room, rand.Text(), now)
		require.NoError(t, err)
		return l, do(query{ID: l.ID, Room: room, Add: l})
	}
	room, namesake := mesh.Project("acme").Room("stage\x00"), mesh.DefaultProject.Room("stage\x00")
	l, stored := add(room)
	require.Equal(t, []*Link{l}, stored)
	require.Equal(t, stored, do(query{ID: l.ID, Room: room, Add: l}), "a repetition")
	require.Empty(t, do(query{Room: namesake}))
	require.Equal(t, stored, do(query{ID: l.ID, Room: namesake, Withdraw: true}))
	require.Equal(t, stored, do(query{ID: l.ID, Room: namesake, Change: &Change{Viewers: new(1)}}))
	changed := do(query{ID: l.ID, Room: room, Change: &Change{Viewers: new(0)}})[0]
	require.Equal(t, []any{"Keynote", 0, int64(2)}, []any{changed.Title, changed.Viewers, changed.Version})
	changed = do(query{ID: l.ID, Room: room, Change: &Change{Title: new("Finale")}})[0]
	require.Equal(t, []any{"Finale", 0}, []any{changed.Title, changed.Viewers})

	for n := 2; n <= maxRoomLinks+1; n++ {
		_, stored = add(room)
		require.Equal(t, n > maxRoomLinks, stored == nil, "link %d", n)
	}
	require.True(t, do(query{ID: l.ID, Room: room, Withdraw: true})[0].ended(now.Add(-time.Hour)))
	require.Len(t, do(query{Room: room}), maxRoomLinks-1)
	now = now.Add(keptFor + 1e6)
	require.Empty(t, do(query{Room: room}))
	add(room)
	require.Empty(t, do(query{ID: l.ID}))
}

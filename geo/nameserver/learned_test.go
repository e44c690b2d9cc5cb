package nameserver

import (
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
)

func TestAnswersFollowTheQuery(t *testing.T) {
	s := newServer(t, world)
	ask := func(change func(*geo.Query)) []string {
		s.deps.Query = func(client netip.Prefix, _ []geo.Edge) geo.Query {
			require.Equal(t, netip.PrefixFrom(european, 24), client)
			q := geo.Query{Place: places[european], Known: true}
			change(&q)
			return q
		}
		m, _ := s.answer(from(question("call.example.org.", dns.TypeA), european, 24), american)
		return values(m)
	}
	require.Equal(t, []string{"192.0.2.4"}, ask(func(q *geo.Query) {
		q.Paths, q.Unmeasured = []geo.Path{{Region: "ap-south", RTT: 30 * time.Millisecond}}, 100*time.Millisecond
	}))
	require.Equal(t, []string{"192.0.2.4"}, ask(func(q *geo.Query) { q.Region = "ap-south" }), "a nearer region does not dilute a chosen one")
}

// BenchmarkAnswer unpacks a question and packs its answer, by the map alone and with a million networks that have figures for all their candidates.
func BenchmarkAnswer(b *testing.B) {
	db, err := geo.Open("")
	require.NoError(b, err)
	chooser, err := nearest.New(db.Locate, nil, nearest.NewTable())
	require.NoError(b, err)
	var questions [][]byte
	edges := world()
	for i := uint32(1); len(questions) < 1e6; i++ {
		n := i * 2654435761 // It visits the networks in no order, as clients do.
		addr := netip.AddrFrom4([4]byte{byte(n >> 16), byte(n >> 8), byte(n), 0})
		place, ok := db.Lookup(addr)
		if !ok {
			continue
		}
		for _, e := range geo.Rank(geo.Query{Place: place, Known: true}, edges[1:]) {
			for range 3 { // The figures agree with the map, so that the answers are as long.
				chooser.Learn(time.Now(), nearest.Sample{Client: addr, Region: e.Region, RTT: e.ExpectedRTT}, edges)
			}
		}
		q, err := from(question("call.example.org.", dns.TypeA), addr, 24).Pack()
		require.NoError(b, err)
		questions = append(questions, q)
	}
	for _, name := range []string{"map", "learned"} {
		s := newServer(b, world)
		if s.deps.Place = db.Lookup; name == "learned" {
			s.deps.Query = func(client netip.Prefix, edges []geo.Edge) geo.Query {
				return chooser.Plan(time.Now(), nearest.Request{Client: client, Trial: true}, edges).Query
			}
		}
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				var q dns.Msg
				_ = q.Unpack(questions[i%len(questions)])
				m, _ := s.answer(&q, american)
				_, _ = m.Pack()
			}
		})
	}
}

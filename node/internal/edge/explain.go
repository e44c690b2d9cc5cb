package edge

import (
	"math"
	"time"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/node/api"
)

// whyOf explains a ranking that is not empty.
func whyOf(p *nearest.Plan, ranked []geo.RankedEdge) *api.Why {
	reason, text := p.Explain(ranked)
	why := &api.Why{Reason: string(reason), Text: text, AS: p.AS}
	if p.Query.Client.IsValid() {
		why.Network = nearest.Network(p.Query.Client).String()
	}
	return why
}

// scoreOf returns the parts of an edge's rank.
func scoreOf(e *geo.RankedEdge, l nearest.Learned) *api.Score {
	s := &api.Score{
		TotalMs: inMs(e.Score), PathMs: inMs(e.Score - e.RoomCost - e.LoadCost), RoomMs: inMs(e.RoomCost),
		LoadMs: inMs(e.LoadCost),
	}
	if l.Calls > 0 {
		s.Learned = &api.Learned{
			RTTMs: inMs(l.RTT), SpreadMs: inMs(l.Spread), Loss: math.Round(l.Loss*1000) / 1000,
			Calls: math.Round(l.Calls*10) / 10, AgeMs: inMs(l.Age),
			Trusted: l.Trusted(), OfProvider: l.OfProvider,
		}
	}
	return s
}

// inMs returns a duration in milliseconds, with one decimal.
func inMs(d time.Duration) float64 { return math.Round(float64(d)/float64(100*time.Microsecond)) / 10 }

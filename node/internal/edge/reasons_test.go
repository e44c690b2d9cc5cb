package edge

import (
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/geo/nearest"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestReasonsOfABurstCountWithTheNextAnswer(t *testing.T) {
	c, now := newReasonCounter(), time.Unix(1e9, 0)
	p := nearest.Plan{Query: geo.Query{Place: dublin, Known: true}}
	ranked := geo.Rank(p.Query, []geo.Edge{{NodeInfo: mesh.NodeInfo{ID: "a", Region: "eu-west"}, Healthy: true}})
	counted := func() float64 {
		var m dto.Metric
		require.NoError(t, c.answers.WithLabelValues("distance").Write(&m))
		return m.GetCounter().GetValue()
	}
	for range 100 {
		c.count(now, &p, ranked)
	}
	require.InDelta(t, 1, counted(), 0)
	c.count(now.Add(reasonInterval), &p, ranked)
	require.InDelta(t, 101, counted(), 0)
}

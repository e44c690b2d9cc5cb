package chaos

import (
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// person is a caller with a browser of its own: see web/e2e/caller.mjs.
type person struct {
	name    mesh.Identity
	host    string
	node    *node                         // that it joins
	browser browser.Browser[stage.Sample] // the first sample is empty, and says that the browser is ready
}

// hearsSince returns since when sound of another person has arrived between any two samples. It reports false if none arrives now.
func (p *person) hearsSince(other *person) (time.Time, bool) {
	packets := func(s *stage.Sample) (sum int64) {
		for _, source := range s.Sources {
			if source.Who == string(other.name) && source.Kind == "audio" {
				sum += source.Packets
			}
		}
		return sum
	}
	samples := p.browser.Messages()
	i := len(samples) - 1
	for i > 0 && packets(&samples[i]) > packets(&samples[i-1]) {
		i--
	}
	return time.UnixMilli(samples[i].At), i < len(samples)-1
}

// Noticed is the worst that any browser has counted of any other caller during a scene.
type Noticed struct {
	Concealed float64 `json:"concealed"` // the share of the sound that it had to make up
	FrozenMs  int64   `json:"frozen_ms"`
}

// add takes in what a person has counted of another between two moments.
func (n *Noticed) add(p, other *person, from, to time.Time) {
	samples, who := stage.Window(p.browser.Messages(), from.UnixMilli(), to.UnixMilli()), string(other.name)
	concealed := stage.Since(samples, who, "audio", func(s stage.Source) int64 { return s.Concealed + s.Silent })
	all := stage.Since(samples, who, "audio", func(s stage.Source) int64 { return s.Samples })
	n.Concealed = max(n.Concealed, float64(concealed)/float64(max(all, 1)))
	n.FrozenMs = max(n.FrozenMs, stage.Since(samples, who, "video", func(s stage.Source) int64 { return int64(1000 * s.Frozen) }))
}

package servicecost

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// Services are the names of what can be measured.
var Services = []string{"turn", "recording", "rings", "audiences"}

// Mesh is a running mesh on this machine. Its lists are by node.
type Mesh struct {
	URLs, HTTP []string
	PIDs       []int
	Stop       func()
}

// Lab is the machine.
type Lab struct {
	// Start starts a mesh with a node for each region, its data in dir, and further flags of 'meridian dev'.
	Start       func(ctx context.Context, regions, dir string, flags ...string) (Mesh, error)
	Program     []string // the command that runs this program on the nodes' processors
	Key, Secret string
	Progress    func(string)
}

// Round has the costs that one round has measured. The others are 0.
type Round struct {
	Speed float64           `json:"plain_calls_measured_to_calibrated"`
	Costs plan.ServiceCosts `json:"costs"` // divided by Speed
}

// cost is a field of plan.ServiceCosts.
type cost struct {
	service, name string
	value         *float64
}

func costsOf(s *plan.ServiceCosts) []cost {
	return []cost{
		{"turn", "a packet through TURN, µs", &s.Relay},
		{"recording", "a recorded packet, µs", &s.Record},
		{"recording", "composing audio, cores", &s.ComposeSound},
		{"recording", "composing two cameras, cores", &s.ComposeOfTwo},
		{"recording", "composing six cameras, cores", &s.ComposeOfSix},
		{"recording", "composing, bytes of memory a core", &s.ComposeMemory},
		{"rings", "a connected device, µs a second", &s.Device},
		{"rings", "a connected device, bytes of memory", &s.DeviceMemory},
		{"rings", "a ring, µs", &s.Ring},
		{"rings", "a push, µs", &s.Push},
		{"rings", "a ring, bytes in the database", &s.RingBytes},
		{"audiences", "a join of a large room, µs", &s.ViewerJoin},
		{"audiences", "the same on each further node, µs", &s.JoinHeard},
	}
}

// Measure returns the costs of base in which those of the named services are measured anew, and the rounds that they come from.
func Measure(ctx context.Context, lab Lab, base plan.Calibration, services []string, rounds int) (plan.ServiceCosts, []Round, error) {
	var all []Round
	for round := range rounds {
		say := func(name string) { lab.Progress(fmt.Sprintf("[round %d of %d] %s", round+1, rounds, name)) }
		say("plain calls")
		t := trials{Lab: lab}
		speed, err := t.plain(ctx, base)
		if err != nil {
			return base.Services, nil, fmt.Errorf("plain calls: %w", err)
		}
		for _, name := range services {
			say(name)
			run := map[string]func(context.Context) error{"turn": t.turn, "recording": t.recording, "rings": t.rings, "audiences": t.audiences}[name]
			if err := run(ctx); err != nil {
				return base.Services, nil, fmt.Errorf("%s: %w", name, err)
			}
		}
		all = append(all, Round{speed, t.costs.Times(1 / speed)})
	}
	base, _ = base.WithServices()
	return typical(base.Services, services, all), all, nil
}

// typical replaces the costs of the named services by the medians of the rounds. A difference that noise has made negative counts as 0.
func typical(s plan.ServiceCosts, services []string, rounds []Round) plan.ServiceCosts {
	for i, c := range costsOf(&s) {
		if v := values(rounds, i); slices.Contains(services, c.service) {
			*c.value = max(0, stats.Median(v))
		}
	}
	return s
}

// values returns the sorted values of one cost.
func values(rounds []Round, cost int) (v []float64) {
	for _, r := range rounds {
		v = append(v, *costsOf(&r.Costs)[cost].value)
	}
	slices.Sort(v)
	return v
}

// Write writes the costs of the named services as Markdown.
func Write(w io.Writer, s plan.ServiceCosts, services []string, rounds []Round) error {
	text := fmt.Sprintf("| cost | median of %d rounds | least | most |\n|---|---|---|---|\n", len(rounds))
	for i, c := range costsOf(&s) {
		if v := values(rounds, i); slices.Contains(services, c.service) {
			text += fmt.Sprintf("| %s | %.4g | %.4g | %.4g |\n", c.name, *c.value, v[0], v[len(v)-1])
		}
	}
	_, err := io.WriteString(w, text)
	return err
}

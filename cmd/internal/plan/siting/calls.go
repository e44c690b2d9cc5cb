package siting

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// mostCombinations bounds the combinations of regions into which one entry of the calls is divided.
const mostCombinations = 2000

const hoursPerMonth = 730

// use is one mention of a name in a scenario.
type use struct {
	name    string
	key     string  // YAML key of the name, for errors
	minutes float64 // minutes that its participants spend in calls in an average hour
}

// usesOf returns all mentions of groups, regions and places.
func usesOf(in plan.Input) (uses []use) {
	var calls, participants float64
	for _, size := range slices.Sorted(maps.Keys(in.Sizes)) {
		calls, participants = calls+in.Sizes[size], participants+in.Sizes[size]*float64(size)
	}
	perCall := participants / calls * in.Minutes
	if !(perCall > 0) {
		perCall = 1 // Input.Validate says what is wrong with the sizes or the minutes
	}
	for _, key := range slices.Sorted(maps.Keys(in.Calls)) {
		names := namesOf(key)
		for _, name := range names {
			uses = append(uses, use{name, "calls_per_hour." + key, in.Calls[key] * perCall / float64(len(names))})
		}
	}
	for i, a := range in.Audiences {
		key, minutes := fmt.Sprintf("audiences, number %d: ", i+1), a.Minutes*a.PerMonth/hoursPerMonth
		if !(minutes > 0) {
			minutes = 1 // Input.Validate says what is wrong with the audience
		}
		uses = append(uses, use{a.From, key + "from", minutes * max(a.Microphones, a.Cameras, 0)})
		for _, name := range slices.Sorted(maps.Keys(a.Viewers)) {
			uses = append(uses, use{name, key + "viewers." + name, minutes * a.Viewers[name]})
		}
	}
	return uses
}

func namesOf(key string) []string {
	names := strings.Split(key, "/")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return names
}

// shares are the parts of a group in each region. They add up to 1.
type shares map[string]float64

// moved returns a scenario whose calls are in regions. spread has the shares of each name that it uses.
func moved(in plan.Input, spread map[string]shares) plan.Input {
	calls := map[string]float64{}
	for _, key := range slices.Sorted(maps.Keys(in.Calls)) {
		var ends []shares
		for _, name := range namesOf(key) {
			ends = append(ends, spread[name])
		}
		for regions, share := range combine(ends) {
			calls[regions] += in.Calls[key] * share
		}
	}
	in.Calls, in.People, in.Audiences = calls, nil, slices.Clone(in.Audiences)
	for i, a := range in.Audiences {
		in.Audiences[i] = movedAudience(a, spread)
	}
	return in
}

// movedAudience divides the viewers among regions. The stage is in the region that has most of its group.
func movedAudience(a plan.Audience, spread map[string]shares) plan.Audience {
	stage, viewers := spread[a.From], map[string]float64{}
	for _, name := range slices.Sorted(maps.Keys(a.Viewers)) {
		for region, share := range spread[name] {
			viewers[region] += a.Viewers[name] * share
		}
	}
	a.From = slices.MaxFunc(slices.Sorted(maps.Keys(stage)), func(x, y string) int { return cmp.Compare(stage[x], stage[y]) })
	a.Viewers = viewers
	return a
}

// combine returns the shares of the combinations of regions, as "a/b", for calls whose ends are independent of each other.
func combine(ends []shares) map[string]float64 {
	all := map[string]float64{"": 1}
	for _, end := range ends {
		longer, regions := map[string]float64{}, slices.Sorted(maps.Keys(end))
		for _, key := range slices.Sorted(maps.Keys(all)) {
			for _, region := range regions {
				longer[keyOf(append(strings.FieldsFunc(key, func(r rune) bool { return r == '/' }), region))] += all[key] * end[region]
			}
		}
		if all = longer; len(all) > mostCombinations {
			return sample(ends)
		}
	}
	return all
}

// sample is combine for too many combinations. It draws some, in which each end has its shares exactly but for rounding.
func sample(ends []shares) map[string]float64 {
	random, drawn := rand.New(rand.NewPCG(1, 1)), make([][]string, mostCombinations)
	for _, end := range ends {
		regions, passed := slices.Sorted(maps.Keys(end)), 0.0
		for step, i := range random.Perm(len(drawn)) {
			for len(regions) > 1 && (float64(step)+0.5)/mostCombinations > passed+end[regions[0]] {
				passed, regions = passed+end[regions[0]], regions[1:]
			}
			drawn[i] = append(drawn[i], regions[0])
		}
	}
	all := map[string]float64{}
	for _, regions := range drawn {
		all[keyOf(regions)] += 1.0 / mostCombinations
	}
	return all
}

// keyOf sorts its argument. A region that occurs twice has twice the participants.
func keyOf(regions []string) string {
	slices.Sort(regions)
	return strings.Join(regions, "/")
}

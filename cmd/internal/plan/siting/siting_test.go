package siting

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

func builtIn(t testing.TB) (prices plan.Prices) {
	t.Helper()
	require.NoError(t, userinput.DecodeYAML(plan.PricesFile, &prices, ""))
	require.NoError(t, prices.Validate())
	return prices
}

func scenario(t testing.TB, text string) plan.Input {
	t.Helper()
	in := plan.DefaultInput()
	require.NoError(t, userinput.DecodeYAML([]byte(text), &in, ""))
	return in
}

func choose(t *testing.T, text string, r Request) (*Choice, plan.Input) {
	t.Helper()
	c, in, err := Choose(scenario(t, text), r, plan.DefaultCalibration(), builtIn(t))
	require.NoError(t, err)
	return c, in
}

func places(o Option) (names []string) {
	for _, s := range o.Regions {
		names = append(names, s.Place)
	}
	return names
}

// bruteForce returns the least mean delay of all sets of each size up to n.
func bruteForce(m medians, n int) []float64 {
	least := slices.Repeat([]float64{math.Inf(1)}, n+1)
	nearest := make([][]float64, n+1)
	for size := range nearest {
		nearest[size] = slices.Repeat([]float64{math.Inf(1)}, len(m.weights))
	}
	var extend func(size, from int)
	extend = func(size, from int) {
		for c := from; c < len(m.delays) && (size >= m.kept || c == size); c++ {
			mean := 0.0
			for p, d := range m.delays[c] {
				nearest[size+1][p] = min(nearest[size][p], d)
				mean += m.weights[p] * nearest[size+1][p]
			}
			if least[size+1] = min(least[size+1], mean); size+1 < n {
				extend(size+1, c+1)
			}
		}
	}
	extend(0, 0)
	return least
}

// compareWithAllSets draws scenarios of up to 40 cities with very unequal shares, and logs how far the search is from the best sets.
func compareWithAllSets(t *testing.T, scenarios, candidates, n int) {
	all, random := catalogue(nil, builtIn(t), nil), rand.New(rand.NewPCG(uint64(candidates), uint64(n)))
	worst, missed, choices := 0.0, 0, 0
	for i := range scenarios {
		p, cities := &people{index: map[geo.Place]int{}}, world.Cities()
		if i%3 == 0 { // These people live in one part of the world.
			cities = world.Around(all[random.IntN(len(all))].place(), 3000)
		}
		for range 5 + random.IntN(36) {
			city := p.add(cities[random.IntN(len(cities)):][:1], 1)[0]
			p.weights[city.place] += math.Exp(1.5*random.NormFloat64()) / 40
		}
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		m := problemOf(p, all[:candidates], []int{0, 0, 0, 2}[i%4])
		best := bruteForce(m, n)
		for j, set := range m.solve(n) {
			require.Len(t, slices.Compact(slices.Sorted(slices.Values(set))), max(1, m.kept)+j)
			require.Equal(t, []int{0, 1}[:m.kept], set[:m.kept])
			mean := 0.0
			for place, weight := range m.weights {
				nearest := math.Inf(1)
				for _, c := range set {
					nearest = min(nearest, m.delays[c][place])
				}
				mean += weight * nearest
			}
			excess := mean/best[len(set)] - 1
			require.GreaterOrEqual(t, excess, -1e-9)
			require.LessOrEqual(t, excess, 0.05, "scenario %d, %d regions", i, len(set))
			if worst, choices = max(worst, excess), choices+1; excess > 1e-6 {
				missed++
			}
		}
	}
	t.Logf("up to %d of %d regions: %d of %d choices are not the best, the worst by %.2f %%", n, candidates, missed, choices, 100*worst)
}

func TestTheChoiceIsNearTheBestOfAllSets(t *testing.T) {
	compareWithAllSets(t, 40, 14, 6)
	compareWithAllSets(t, 8, 83, 2)
}

// A site with a wrong sign or swapped coordinates is far from the city of its name, or from all cities.
func TestTheCatalogue(t *testing.T) {
	prices, byCloud := builtIn(t), map[string]int{}
	for _, s := range catalogue(nil, prices, nil) {
		byCloud[s.Cloud]++
		p := prices.Clouds[s.Cloud].Places[s.Place]
		require.Positive(t, egressPrice(s, prices), s.Place)
		for _, m := range p.Machines {
			require.Positive(t, m.PerHour, s.Place)
		}
		cities := slices.DeleteFunc(slices.Clone(world.Cities()), func(c world.City) bool { return c.Place.City != s.City })
		if len(cities) == 0 {
			cities = world.Cities()
		}
		require.True(t, slices.ContainsFunc(cities, func(c world.City) bool { return geo.Distance(c.Place, s.place()) < 150 }), s.Place)
	}
	require.Equal(t, map[string]int{"aws": 34, "gcp": 43, "hetzner": 6}, byCloud)
	require.Equal(t, plan.Tier{UpTo: 51200, Price: 0.122}, prices.Clouds["aws"].Places["ap-northeast-2"].Egress[2], "Seoul has discounts of its own")
}

const threeCities = `
people: {users: {"Tokyo": 50%, "São Paulo": 30%, "39.04, -77.49": 20%}}
calls_per_hour: {users: 1000, users/users: 100}
`

func TestPeopleGetTheRegionsOfTheirCities(t *testing.T) {
	c, in := choose(t, threeCities, Request{Regions: 3})
	require.Len(t, c.Options, 3)
	last := c.last()
	require.Equal(t, []string{"ap-northeast-1", "sa-east-1", "ash"}, places(last), "of several regions in a city, the cheapest")
	require.InDelta(t, 5, last.Mean, 0.2)
	require.InDelta(t, 1, last.Within50, 1e-9)
	require.InDelta(t, 0.3, last.Regions[1].People, 1e-9)
	require.Greater(t, c.Options[0].Mean, 100.0, "no place is near three continents")
	require.InDelta(t, 0.8, c.Options[1].Within50, 1e-9)
	require.InDeltaMapValues(t, map[string]float64{
		"tokyo": 500, "sao-paulo": 300, "ashburn": 200, "tokyo/tokyo": 25, "sao-paulo/sao-paulo": 9, "ashburn/ashburn": 4,
		"sao-paulo/tokyo": 30, "ashburn/tokyo": 20, "ashburn/sao-paulo": 12,
	}, in.Calls, 1e-9)
	require.Equal(t, "ashburn", in.Regions["sao-paulo"].Refuge)
	require.Equal(t, plan.Make(in, plan.DefaultCalibration(), builtIn(t)).Total, last.Cost)

	two, _ := choose(t, threeCities, Request{Regions: 2})
	require.Equal(t, c.Options[:2], two.Options, "a row is what its number would have chosen")
}

func TestRegionsAreKeptAndExcluded(t *testing.T) {
	const own = threeCities + "regions: {home: {cloud: aws, place: eu-west-1, machine: c5.2xlarge}}"
	c, in := choose(t, own, Request{Regions: 3, Clouds: []string{"AWS"}, Keep: []string{"home", "gcp:us-west1"}, Exclude: []string{"ap-northeast-*", "opt-in"}})
	require.Len(t, c.Options, 2)
	require.ElementsMatch(t, []string{"eu-west-1", "us-west1"}, places(c.Options[0]))
	require.Equal(t, 2+17-1-3, c.Candidates)
	require.Equal(t, "c5.2xlarge", in.Regions["home"].Machine)
	require.Equal(t, "c5.2xlarge", in.Regions["sao-paulo"].Machine, "new regions get the scenario's machine type")

	_, in = choose(t, threeCities, Request{Regions: 3, Machines: []string{"ccx33"}})
	require.Equal(t, "ccx33", in.Regions["ashburn"].Machine)
	require.Equal(t, "c5.xlarge", in.Regions["tokyo"].Machine)
}

func TestEveryRegionCanBeChosenAndHasItsOwnName(t *testing.T) {
	c, in := choose(t, "calls_per_hour: {Tokyo: 10}", Request{Regions: 5, Keep: []string{"ash", "us-east-1", "us-east4"}})
	require.Len(t, in.Regions, 5)
	require.InDelta(t, 1, c.last().Regions[0].People, 1e-9)
	c, _ = choose(t, "calls_per_hour: {Tokyo: 10}", Request{Regions: 6, Clouds: []string{"hetzner"}})
	require.Len(t, c.last().Regions, 6)
}

func TestAssign(t *testing.T) {
	const regions = `
regions:
  eu: {cloud: aws, place: eu-west-1, machine: c5.xlarge}
  us: {cloud: aws, place: us-east-1, machine: c5.xlarge}
`
	in, err := Assign(scenario(t, regions+`
people: {staff: {Paris: 3, Toronto: 1}, us: {Berlin: 1}}
calls_per_hour: {staff: 100, Germany / us: 10, us: 1}`), builtIn(t), world.Table{})
	require.NoError(t, err)
	require.InDeltaMapValues(t, map[string]float64{"eu": 75, "us": 26, "eu/us": 10}, in.Calls, 1e-9)

	plain := scenario(t, regions+"calls_per_hour: {us/eu: 1}")
	in, err = Assign(plain, plan.Prices{}, world.Table{})
	require.NoError(t, err)
	require.Equal(t, plain, in)
}

func TestAudiencesCountAndMove(t *testing.T) {
	c, in := choose(t, `
calls_per_hour: {Dublin: 1}
people: {fans: {Tokyo: 3, Sydney: 1}}
audiences: [{from: Osaka, microphones: 1, cameras: 1, viewers: {fans: 4000, Tokyo: 500}, minutes: 60, per_month: 20}]`,
		Request{Regions: 2, Clouds: []string{"aws"}})
	require.Equal(t, []string{"ap-northeast-1", "ap-southeast-2"}, places(c.last()))
	require.Equal(t, "tokyo", in.Audiences[0].From)
	require.InDeltaMapValues(t, map[string]float64{"tokyo": 3500, "sydney": 1000}, in.Audiences[0].Viewers, 1e-6)
}

// A call between eight places has 75,582 combinations of twelve regions.
func TestManyEndsKeepTheirShares(t *testing.T) {
	end := shares{}
	for i := range 12 {
		end[fmt.Sprint("r", i)] = float64(i+1) / 78
	}
	all, got := combine(slices.Repeat([]shares{end}, 8)), map[string]float64{}
	require.LessOrEqual(t, len(all), mostCombinations)
	for key, share := range all {
		for _, region := range namesOf(key) {
			got[region] += share / 8
		}
	}
	require.InDeltaMapValues(t, map[string]float64(end), got, 1.0/mostCombinations)
}

func TestRefusals(t *testing.T) {
	one := Request{Regions: 1}
	for _, c := range []struct {
		text    string
		request Request
		want    string
	}{
		{threeCities, Request{}, "is 0, must be 1 to 83"},
		{threeCities, Request{Regions: 7, Clouds: []string{"hetzner"}}, "is 7, must be 1 to 6"},
		{threeCities, Request{Regions: 1, Clouds: []string{"hezner"}}, `did you mean "hetzner"?`},
		{threeCities, Request{Regions: 1, Clouds: []string{"azure"}}, "it has aws, gcp, hetzner"},
		{threeCities, Request{Regions: 1, Keep: []string{"eu-wset-1"}}, `did you mean "eu-west-1"?`},
		{threeCities, Request{Regions: 1, Keep: []string{"Frankfurt"}}, `did you mean "eu-central-1"?`},
		{threeCities, Request{Regions: 1, Keep: []string{"gcp:eu-west-1"}}, "is not a region"},
		{threeCities, Request{Regions: 1, Exclude: []string{"["}}, "--exclude"},
		{threeCities, Request{Regions: 1, Exclude: []string{"*"}}, "no region is left"},
		{threeCities, Request{Regions: 1, Keep: []string{"ash", "hil"}}, "choose at least 2"},
		{threeCities, Request{Regions: 1, Keep: []string{"ash"}, Exclude: []string{"hetzner:*"}}, "both name ash"},
		{threeCities, Request{Regions: 1, Machines: []string{"c5.xlarg"}}, `did you mean "c5.xlarge"?`},
		{threeCities + "minutes: 0", one, "minutes must be positive"},
		{threeCities + "regions: {a: {cloud: aws, place: eu-west1, machine: c5.xlarge}}", one, `did you mean "eu-west-1"?`},
		{"calls_per_hour: {Germny: 1}", one, `calls_per_hour.Germny: "Germny" is not a country or a city of 100,000 people: did you mean "Germany"?`},
		{"calls_per_hour: {Germany: -1, France: 2}", one, "must not be negative"},
		{"calls_per_hour: {Germany: 0}", one, "none"},
		{"people: {users: {DE: 1}}\ncalls_per_hour: {user: 1}", one, `did you mean "users"?`},
		{"people: {users: {DE: 1}}\ncalls_per_hour: {FR: 1}", one, "people.users: no calls"},
		{"people: {users: {}}\ncalls_per_hour: {users: 1}", one, "has no places"},
		{"people: {users: {Portland, US: 5}}\ncalls_per_hour: {users: 1}", one, "in quotes"},
	} {
		_, _, err := Choose(scenario(t, c.text), c.request, plan.DefaultCalibration(), builtIn(t))
		require.ErrorContains(t, err, c.want)
	}
	require.ErrorContains(t, userinput.DecodeYAML([]byte("people: {a: {DE: 30%, FR: 70}}"), new(plan.Input), ""), "the same way")
	_, err := Assign(scenario(t, threeCities), builtIn(t), world.Table{})
	require.ErrorContains(t, err, "--choose-regions")
}

func TestTableAndFigure(t *testing.T) {
	c, in := choose(t, `
regions: {"a<&|b": {cloud: aws, place: af-south-1, machine: c5.xlarge}}
calls_per_hour: {"a<&|b": 300, Tokyo: 100}`, Request{Regions: 2, Keep: []string{"af-south-1"}})
	var b bytes.Buffer
	require.NoError(t, c.WriteTable(&b))
	for _, want := range []string{`| a<&\|b | aws | af-south-1 | 75 % |`, "| 99 to 100 % | 99 to 100 % | " + plan.Money(c.last().Cost), "within 1000 km", world.CreditAzure} {
		require.Contains(t, b.String(), want)
	}
	notes := strings.Join(Notes(in, builtIn(t)), "\n")
	require.Contains(t, notes, "enable these regions first: aws af-south-1.")
	in.Regions["jakarta"] = plan.Region{Cloud: "aws", Place: "ap-southeast-3"}
	require.Contains(t, Notes(in, builtIn(t))[1], "estimates: aws ap-southeast-3 (traffic above 10 TB")

	b.Reset()
	require.NoError(t, c.WriteFigure(&b))
	var svg struct {
		Texts []string `xml:"text"`
	}
	require.NoError(t, xml.Unmarshal(b.Bytes(), &svg))
	require.Subset(t, svg.Texts, []string{"a<&|b", "tokyo", "USD a month", "100"})

	c, _ = choose(t, `calls_per_hour: {"39.04, -77.49": 1}`, Request{Regions: 1})
	require.NoError(t, c.WriteFigure(&b))
	require.NotRegexp(t, "NaN|Inf", b.String())
}

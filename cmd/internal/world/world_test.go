package world

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
)

const ms = time.Millisecond

// A figure in the wrong column, or a region in the wrong city, is too fast for light or disagrees with the other direction.
func TestTheRoundTripsArePossible(t *testing.T) {
	const kmPerMsInFibre = 200
	rows := rowsOf(regionsFile)
	header, _, _ := strings.Cut(regionsFile, "\n")
	columns := strings.Split(header, ",")[regionColumns:]
	require.Len(t, Regions(), 46)
	require.Len(t, columns, 46)
	for i, a := range Regions() {
		require.EqualValues(t, a.Name, columns[i])
		require.Contains(t, []string{"apac", "americas", "europe", "mea"}, a.Part)
		for j, b := range Regions()[:i] {
			rtt, light := float64(a.RTT[b.Name])/float64(ms), 2*geo.Distance(a.Place, b.Place)/kmPerMsInFibre
			require.Greater(t, rtt, light, "%s to %s", a.Name, b.Name)
			require.Equal(t, a.RTT[b.Name], b.RTT[a.Name])
			if there, back := rows[i][regionColumns+j], rows[j][regionColumns+i]; there != "" && back != "" {
				require.InDelta(t, number(there), number(back), 8+rtt/10, "%s to %s", a.Name, b.Name)
			}
		}
	}
}

// Each measured round trip is estimated from a table that has neither of its ends. docs/planning/plan.md has the figures that this test logs.
func TestEstimatesAgreeWithMeasurements(t *testing.T) {
	var all, near, byDistance []float64
	for i, a := range Regions() {
		for _, b := range Regions()[:i] {
			others := slices.DeleteFunc(slices.Clone(Regions()), func(r *Region) bool { return r == a || r == b })
			off := func(estimate time.Duration) float64 {
				return math.Abs(float64(estimate-lastMile-a.RTT[b.Name])) / float64(ms)
			}
			all = append(all, off(RoundTrip(locateAmong(a.Place, others), locateAmong(b.Place, others))))
			byDistance = append(byDistance, off(geo.ExpectedRTT(geo.Distance(a.Place, b.Place))))
			if a.RTT[b.Name] <= 100*ms {
				near = append(near, all[len(all)-1])
			}
			require.InDelta(t, a.RTT[b.Name]+lastMile, RoundTrip(Locate(a.Place), Locate(b.Place)), 10, "a measured path has its measurement")
		}
	}
	quantiles := func(name string, errors []float64) (median, p90 float64) {
		slices.Sort(errors)
		median, p90 = errors[len(errors)/2], errors[len(errors)*9/10]
		t.Logf("%s: %d pairs, error in ms: median %.1f, 90th percentile %.1f, largest %.1f", name, len(errors), median, p90, slices.Max(errors))
		return median, p90
	}
	median, p90 := quantiles("all", all)
	require.LessOrEqual(t, median, 8.5)
	require.LessOrEqual(t, p90, 29.0)
	median, p90 = quantiles("up to 100 ms", near)
	require.LessOrEqual(t, median, 5.0)
	require.LessOrEqual(t, p90, 12.0)
	median, _ = quantiles("all, by distance alone", byDistance)
	require.Greater(t, median, 13.0)
}

// Santiago is 2,600 km from the nearest measured region, but a node in Santiago is near.
func TestNoEstimateIsFasterThanLightOrSlowWithinACity(t *testing.T) {
	for i := 0; i < len(Cities()); i += 7 {
		a, b := Locate(Cities()[i].Place), Locate(Cities()[(i*31+5)%len(Cities())].Place)
		require.Equal(t, lastMile, RoundTrip(a, a))
		require.Greater(t, float64(RoundTrip(a, b))/float64(ms), 2*geo.Distance(a.Place, b.Place)/200, "%v to %v", a.Place, b.Place)
	}
}

func TestFind(t *testing.T) {
	for name, want := range map[string]string{
		"Germany": "Berlin", "de": "Berlin", "UK": "London", "usa": "New York City", "NO": "Oslo", "sao  paulo": "São Paulo", "London": "London",
		"Hyderabad, India": "Hyderabad", "Georgia": "Tbilisi", "Luxembourg": "Luxembourg", "-33.9, 18.4": "", "52 13": "",
	} {
		people, err := Find(name)
		require.NoError(t, err, name)
		require.Equal(t, want, people[0].Place.City, name)
	}
	for name, country := range map[string]string{"London": "GB", "London, Canada": "CA", "Hyderabad,PK": "PK"} {
		people, err := Find(name)
		require.NoError(t, err)
		require.Len(t, people, 1)
		require.Equal(t, country, people[0].Place.Country)
	}
	for name, want := range map[string]string{
		"Germny": `did you mean "Germany"?`, "Frankfurt": `"Frankfurt am Main"`, "Berlinn, DE": `"Berlin"`, "Hyderabad": `"Hyderabad, IN" or "Hyderabad, PK"`,
		"Paris, TX": `write "Paris, FR"`, "Springfield, US": "(US) or ", "120, 30": "latitude", "": "coordinates",
	} {
		_, err := Find(name)
		require.ErrorContains(t, err, want, name)
	}
	for _, c := range Cities() {
		require.NotEmpty(t, theIndex().countries[fold(c.Place.Country)])
	}
}

func FuzzFind(f *testing.F) {
	for _, seed := range []string{"world", "Portland, US", "1,2", ",", "\xff", strings.Repeat("9", 400) + " 1"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, name string) {
		people, err := Find(name)
		require.NotEqual(t, err != nil, len(people) > 0)
		for _, c := range people {
			require.True(t, math.Abs(c.Place.Latitude) <= 90 && math.Abs(c.Place.Longitude) <= 180 && c.People > 0)
		}
	})
}

package world

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// dominance is how many times larger than its namesakes a city must be, so that its name alone means it.
const dominance = 5

// index holds the people of each name. Its keys are folded.
type index struct {
	countries map[string][]City // by code and by each name
	cities    map[string][]City // namesakes, largest first
	spellings map[string]string // names as they are written, without the codes
	names     map[string]string // of countries, by code
	known     []string          // keys of spellings: countries, then cities by size
}

var theIndex = sync.OnceValue(func() *index {
	x := &index{countries: map[string][]City{"world": Cities()}, cities: map[string][]City{}, spellings: map[string]string{}, names: map[string]string{}}
	add := func(name string) string {
		key := fold(name)
		if x.spellings[key] == "" {
			x.spellings[key], x.known = name, append(x.known, key)
		}
		return key
	}
	add("world")
	byCode := map[string][]City{}
	for _, c := range Cities() {
		byCode[c.Place.Country] = append(byCode[c.Place.Country], c)
	}
	for _, row := range rowsOf(countriesFile) {
		people := byCode[row[0]]
		if people == nil {
			people = []City{{placeOf(row[1:]), 1}}
			people[0].Place.Country = row[0]
		}
		x.names[row[0]], _, _ = strings.Cut(row[1], "|")
		x.countries[fold(row[0])] = people
		for name := range strings.SplitSeq(row[1], "|") {
			x.countries[add(name)] = people
		}
	}
	for _, c := range slices.SortedStableFunc(slices.Values(Cities()), func(a, b City) int { return cmp.Compare(b.People, a.People) }) {
		key := add(c.Place.City)
		x.cities[key] = append(x.cities[key], c)
	}
	return x
})

// fold returns a name in lower case, without accents, punctuation and repeated spaces.
func fold(name string) string {
	return strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Mn, r) || r == '.':
			return -1
		case unicode.IsLetter(r) || unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return ' '
	}, norm.NFD.String(name))), " ")
}

var coordinates = regexp.MustCompile(`^\s*([-+]?\d+(?:\.\d+)?)\s*[, ]\s*([-+]?\d+(?:\.\d+)?)\s*$`)

// Find returns the people of "world", a country ("Germany", "DE"), a city ("Munich", "Hyderabad, IN") or coordinates ("52.5, 13.4"). A
// country comes before a city of the same name. The error suggests a spelling, or lists the cities that a name may mean.
func Find(name string) ([]City, error) {
	if m := coordinates.FindStringSubmatch(name); m != nil {
		latitude, _ := strconv.ParseFloat(m[1], 64) // too many digits give infinity
		longitude, _ := strconv.ParseFloat(m[2], 64)
		if math.Abs(latitude) > 90 || math.Abs(longitude) > 180 {
			return nil, fmt.Errorf("%q is not on Earth: write the latitude (-90 to 90) first, then the longitude (-180 to 180)", name)
		}
		return []City{{geo.Place{Latitude: latitude, Longitude: longitude}, 1}}, nil
	}
	x := theIndex()
	if people := x.countries[fold(name)]; people != nil {
		return people, nil
	}
	found := x.cities[fold(name)]
	if comma := strings.LastIndex(name, ","); found == nil && comma >= 0 {
		city, country := name[:comma], strings.TrimSpace(name[comma+1:])
		namesakes := x.cities[fold(city)]
		if namesakes == nil {
			return nil, x.unknown(city)
		}
		found = slices.DeleteFunc(slices.Clone(namesakes), func(c City) bool { return !slices.Contains(x.countries[fold(country)], c) })
		if len(found) == 0 {
			return nil, fmt.Errorf("%q is not a country that has a city %s: write %s", country, city, choices(namesakes))
		}
	}
	switch {
	case len(found) == 0:
		return nil, x.unknown(name)
	case len(found) > 1 && found[0].People < dominance*found[1].People:
		return nil, fmt.Errorf("%q is the name of several cities: write %s", name, choices(found))
	}
	return found[:1], nil
}

// longestName bounds the work of looking for a similar name.
const longestName = 80

func (x *index) unknown(name string) error {
	key, near := fold(name), ""
	if i := slices.IndexFunc(x.known, func(k string) bool { return strings.HasPrefix(k, key+" ") }); i >= 0 {
		near = x.known[i]
	} else if key != "" && len(key) <= longestName {
		near = userinput.Nearest(key, x.known)
	}
	hint := ""
	if near != "" {
		hint = fmt.Sprintf(" did you mean %q? Else", x.spellings[near])
	}
	return fmt.Errorf(`%q is not a country or a city of 100,000 people:%s write its English name, or coordinates such as "52.5, 13.4"`, name, hint)
}

// choices says how to name each of some namesakes.
func choices(namesakes []City) string {
	var ways []string
	for _, c := range namesakes {
		way := fmt.Sprintf(`"%s, %s"`, c.Place.City, c.Place.Country)
		if slices.ContainsFunc(namesakes, func(o City) bool { return o != c && o.Place.Country == c.Place.Country }) {
			way = fmt.Sprintf(`"%g, %g" (%s)`, c.Place.Latitude, c.Place.Longitude, c.Place.Country)
		}
		ways = append(ways, way)
	}
	return strings.Join(ways, " or ")
}

// Around returns the cities within some kilometres of a place, or the place itself if there are none.
func Around(p geo.Place, km float64) []City {
	near := slices.DeleteFunc(slices.Clone(Cities()), func(c City) bool { return geo.Distance(p, c.Place) > km })
	if len(near) == 0 {
		return []City{{p, 1}}
	}
	return near
}

// Slug returns a name in the letters of a host name: "São Paulo" becomes "sao-paulo". It leaves out those that have no such form.
func Slug(name string) string {
	return strings.Join(strings.Fields(strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return -1
		}
		return r
	}, fold(name))), "-")
}

package siting

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/world"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// optIn is the word with which Request.Exclude names all regions that an account must enable first.
const optIn = "opt-in"

// Site is a region that a mesh has or could have.
type Site struct {
	Name      string  `json:"name"` // name in the scenario, or else is made from the city
	Cloud     string  `json:"cloud"`
	Place     string  `json:"place"`
	Machine   string  `json:"machine"`
	City      string  `json:"city"`
	Latitude  float64 `json:"latitude"`
	Longitude float64 `json:"longitude"`
	OptIn     bool    `json:"opt_in"`
	Estimate  string  `json:"estimated_prices,omitempty"`
	People    float64 `json:"share_of_people"` // share of the people who are nearest to this region
}

func (s Site) place() geo.Place { return geo.Place{Latitude: s.Latitude, Longitude: s.Longitude} }

// is reports whether a word of the user means the site. It may be a pattern, such as "us-*".
func (s Site) is(word string) bool {
	return slices.ContainsFunc([]string{s.Name, s.Place, s.Cloud + ":" + s.Place}, func(name string) bool {
		matches, _ := path.Match(strings.ToLower(word), strings.ToLower(name)) // a malformed pattern matches nothing
		return matches || name == word
	})
}

// siteOf returns the site of a region, and whether the price table says where it is.
func siteOf(name string, r plan.Region, prices plan.Prices) (Site, bool) {
	p := prices.Clouds[r.Cloud].Places[r.Place]
	s := Site{Name: name, Cloud: r.Cloud, Place: r.Place, Machine: r.Machine, Estimate: p.Estimate}
	if p.Site != nil {
		s.City, s.Latitude, s.Longitude, s.OptIn = p.Site.City, p.Site.Latitude, p.Site.Longitude, p.Site.OptIn
	}
	return s, p.Site != nil
}

// ownSites returns the regions of a scenario, ordered by name.
func ownSites(in plan.Input, prices plan.Prices) (sites []Site, err error) {
	for _, name := range slices.Sorted(maps.Keys(in.Regions)) {
		r := in.Regions[name]
		s, located := siteOf(name, r, prices)
		if !located {
			err = errors.Join(err, fmt.Errorf("regions.%s: the price table does not say where %s is: add site: {city: …, latitude: …, longitude: …} to it", name, r.Place))
		}
		sites = append(sites, s)
	}
	return sites, err
}

// catalogue returns the regions of a scenario, and after them all other places of the price table that have a site.
func catalogue(own []Site, prices plan.Prices, machines []string) []Site {
	all := slices.Clone(own)
	for _, s := range own {
		machines = append(slices.Clip(machines), s.Machine)
	}
	for _, cloud := range slices.Sorted(maps.Keys(prices.Clouds)) {
		places := prices.Clouds[cloud].Places
		for _, place := range slices.Sorted(maps.Keys(places)) {
			s, located := siteOf("", plan.Region{Cloud: cloud, Place: place, Machine: machineOf(places[place], machines)}, prices)
			if located && !slices.ContainsFunc(own, func(o Site) bool { return o.Cloud == cloud && o.Place == place }) {
				all = append(all, s)
			}
		}
	}
	return all
}

// machineOf returns the first of the preferred machine types that a place offers, or else its cheapest.
func machineOf(p plan.Place, preferred []string) string {
	for _, name := range preferred {
		if _, offered := p.Machines[name]; offered {
			return name
		}
	}
	return slices.MinFunc(slices.Sorted(maps.Keys(p.Machines)), func(a, b string) int { return cmp.Compare(p.Machines[a].PerHour, p.Machines[b].PerHour) })
}

// candidates returns the sites among which a request chooses. Those that it keeps come first, and the others follow by the price of traffic.
func (r Request) candidates(own []Site, prices plan.Prices) (sites []Site, kept int, err error) {
	all := catalogue(own, prices, r.Machines)
	if err := r.checkWords(all, prices); err != nil {
		return nil, 0, err
	}
	var others []Site
	for _, s := range all {
		keep, exclude := slices.ContainsFunc(r.Keep, s.is), slices.ContainsFunc(r.Exclude, s.is)
		switch {
		case keep && exclude:
			return nil, 0, fmt.Errorf("--keep and --exclude both name %s: take it out of one", s.Place)
		case keep:
			sites = append(sites, s)
		case exclude, s.OptIn && slices.Contains(r.Exclude, optIn):
		case len(r.Clouds) == 0 || slices.ContainsFunc(r.Clouds, func(c string) bool { return strings.EqualFold(c, s.Cloud) }):
			others = append(others, s)
		}
	}
	slices.SortStableFunc(others, func(a, b Site) int { return cmp.Compare(egressPrice(a, prices), egressPrice(b, prices)) })
	switch kept = len(sites); {
	case kept+len(others) == 0:
		return nil, 0, errors.New("--choose-regions: no region is left to choose: exclude fewer, or give the places of your price table a site")
	case r.Regions < 1 || r.Regions > kept+len(others):
		return nil, 0, fmt.Errorf("--choose-regions is %d, must be 1 to %d, the number of regions that --clouds and --exclude allow", r.Regions, kept+len(others))
	case r.Regions < kept:
		return nil, 0, fmt.Errorf("--choose-regions is %d, but --keep names %d regions, which count: choose at least %[2]d", r.Regions, kept)
	}
	return append(sites, others...), kept, nil
}

// egressPrice returns the highest price of a GB to clients.
func egressPrice(s Site, prices plan.Prices) (most float64) {
	for _, tier := range prices.Clouds[s.Cloud].Places[s.Place].Egress {
		most = max(most, tier.Price)
	}
	return most
}

// checkWords returns an error for each cloud, region and machine type of a request that does not exist.
func (r Request) checkWords(all []Site, prices plan.Prices) error {
	var regions, machines []string
	for _, s := range all {
		regions = append(regions, s.Place, s.Cloud+":"+s.Place, cmp.Or(s.Name, s.Place))
		machines = append(machines, slices.Sorted(maps.Keys(prices.Clouds[s.Cloud].Places[s.Place].Machines))...)
	}
	var errs []error
	require := func(ok bool, flag, word, kind string, known []string) {
		if ok {
			return
		}
		hint := "'meridian plan --print-prices' lists them"
		if i := slices.IndexFunc(all, func(s Site) bool { return world.Slug(s.City) == world.Slug(word) }); i >= 0 && kind == "region" {
			hint = fmt.Sprintf("did you mean %q?", all[i].Place)
		} else if near := userinput.Nearest(word, known); near != "" {
			hint = fmt.Sprintf("did you mean %q?", near)
		} else if kind == "cloud" {
			hint = "it has " + strings.Join(known, ", ")
		}
		errs = append(errs, fmt.Errorf("%s: %q is not a %s of the price table: %s", flag, word, kind, hint))
	}
	exists := func(word string) bool { return slices.ContainsFunc(all, func(s Site) bool { return s.is(word) }) }
	clouds := slices.Sorted(maps.Keys(prices.Clouds))
	for _, word := range r.Clouds {
		require(slices.ContainsFunc(clouds, func(c string) bool { return strings.EqualFold(c, word) }), "--clouds", word, "cloud", clouds)
	}
	for _, word := range r.Keep {
		require(exists(word), "--keep", word, "region", regions)
	}
	for _, word := range r.Exclude {
		require(word == optIn || exists(word), "--exclude", word, "region", append(regions, optIn))
	}
	for _, word := range r.Machines {
		require(slices.Contains(machines, word), "--machines", word, "machine type", machines)
	}
	return errors.Join(errs...)
}

// named gives each site without a name that of its city, with the cloud or the place if it is taken.
func named(sites []Site) []Site {
	for i, s := range sites {
		city := cmp.Or(world.Slug(s.City), world.Slug(s.Place), "region")
		for n := 0; sites[i].Name == ""; n++ {
			name := []string{city, city + "-" + world.Slug(s.Cloud), fmt.Sprintf("%s-%s%d", city, world.Slug(s.Cloud), n)}[min(n, 2)]
			if !slices.ContainsFunc(sites, func(o Site) bool { return o.Name == name }) {
				sites[i].Name = name
			}
		}
	}
	return sites
}

// Notes returns what the reader of a plan must know about its regions: which must be enabled first, and which prices are estimates.
func Notes(in plan.Input, prices plan.Prices) (notes []string) {
	var enable, estimated []string
	for _, name := range slices.Sorted(maps.Keys(in.Regions)) {
		s, _ := siteOf(name, in.Regions[name], prices)
		if s.OptIn {
			enable = append(enable, s.Cloud+" "+s.Place)
		}
		if s.Estimate != "" {
			estimated = append(estimated, fmt.Sprintf("%s %s (%s)", s.Cloud, s.Place, s.Estimate))
		}
	}
	if len(enable) > 0 {
		notes = append(notes, "Your account must enable these regions first: "+strings.Join(enable, ", ")+".")
	}
	if len(estimated) > 0 {
		notes = append(notes, "Some prices are estimates: "+strings.Join(estimated, "; ")+".")
	}
	return notes
}

package tfconfig

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// These are limits of the module mesh.
const (
	mostNodes      = 99
	majorityVoters = 3 // So many voters survive the loss of one.
	mostVoters     = 5 // A mesh has them from as many regions on.
)

// clouds are those that have modules, in the order in which they are preferred for the DNS zone.
var clouds = []string{"aws", "gcp", "hetzner"}

var (
	validName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$`)
	// The module gcp uses Hyperdisks, which these families of machine types do not take.
	withoutHyperdisk = regexp.MustCompile(`^(n1|n2|n2d|e2|c2|c2d|t2a|t2d)-`)
	arm              = regexp.MustCompile(`^([a-z]+\d+g[a-z]*\.|[cn]4a-|cax)`)
)

// Mesh is what Terraform is to create.
type Mesh struct {
	Regions []Region `json:"regions"` // The first starts the mesh.
	Voters  int      `json:"voters"`
	Added   int      `json:"nodes_added_for_voters"` // beyond what the load needs

	stores   stores
	encoders bool        // The scenario has some.
	cdn      bool        // The scenario has viewers of HLS.
	settings [][2]string // sections of meridian.yaml, with their keys as HCL
}

// Region is an entry of the modules' variable regions.
type Region struct {
	Name      string `json:"name"`
	Cloud     string `json:"cloud"`
	Location  string `json:"location"`
	Size      string `json:"size"`
	Nodes     int    `json:"nodes"`                 // with fixed names and addresses
	Capacity  int    `json:"participants_per_node"` // 0, for no limit, if the region has no planned clients
	Edges     int    `json:"edges_at_most"`         // autoscaled nodes
	TargetCPU int    `json:"target_cpu,omitempty"`  // CPU percentage at which edges are added

	site   *plan.Site
	cores  float64
	events bool // Audiences need more machines than the calls.
}

// Voters returns the number of nodes that will vote on room owners, as the module mesh counts them.
func Voters(regions, nodes int) int {
	switch {
	case regions >= mostVoters:
		return mostVoters
	case nodes >= majorityVoters:
		return majorityVoters
	}
	return 1
}

// New returns the mesh of a plan, with all problems joined. voters is the least number that the user asks for, or 0, which refuses a
// plan with one voter.
func New(in plan.Input, p plan.Plan, prices plan.Prices, voters int) (Mesh, error) {
	home := in.Regions[p.Stores.Region]
	m := Mesh{stores: stores{p.Stores, home.Place}, encoders: in.HasEncoders(), cdn: in.UsesCDN()}
	m.settings = m.stores.settings(in)
	errs := []error{m.stores.check(prices.Clouds[home.Cloud].Postgres)}
	regions := slices.SortedStableFunc(slices.Values(p.Regions), func(a, b plan.RegionPlan) int { return cmp.Compare(b.Load.Clients, a.Load.Clients) })
	for _, planned := range regions {
		r := regionOf(in.Regions[planned.Name], planned, prices)
		m.Regions, errs = append(m.Regions, r), append(errs, r.check())
		m.Added += machines(r) - planned.Peak
	}
	m.Voters = Voters(len(m.Regions), m.nodes())
	return m, errors.Join(append(errs, m.checkVoters(voters))...)
}

func regionOf(at plan.Region, p plan.RegionPlan, prices plan.Prices) Region {
	place, f := prices.Clouds[at.Cloud].Places[at.Place], p.Fleet
	return Region{
		Name: p.Name, Cloud: at.Cloud, Location: at.Place, Size: at.Machine, Nodes: f.Fixed, Capacity: f.Capacity, Edges: f.Edges, TargetCPU: f.TargetCPU,
		site: place.Site, cores: place.Machines[at.Machine].Cores, events: p.Peak > p.Calm,
	}
}

func (r Region) check() error {
	switch at := "regions." + r.Name; {
	case !validName.MatchString(r.Name):
		return fmt.Errorf("%s: the name becomes part of host names: rename it to 1 to 32 characters of a-z, 0-9 and inner hyphens", at)
	case !slices.Contains(clouds, r.Cloud):
		return fmt.Errorf("%s: Terraform has modules for %s, not for %q: see terraform/examples/files for machines of your own", at, strings.Join(clouds, ", "), r.Cloud)
	case r.site == nil:
		return fmt.Errorf("%s: the price table does not say where %s is: add site: {city: …, latitude: …, longitude: …} to it", at, r.Location)
	case r.Cloud == "gcp" && withoutHyperdisk.MatchString(r.Size):
		return fmt.Errorf("%s: %s takes no Hyperdisk, which the module gcp uses: plan with n4-standard-4, or another type of C3, C4 or N4", at, r.Size)
	case r.Nodes > mostNodes:
		return fmt.Errorf("%s needs %d nodes with fixed names, and may have %d: plan with larger machines, or with more regions, which may share a place", at, r.Nodes, mostNodes)
	}
	return nil
}

// arch returns the processor of the region's machine type.
func (r Region) arch() string {
	if arm.MatchString(r.Size) {
		return "arm64"
	}
	return "amd64"
}

func (m Mesh) checkVoters(asked int) error {
	switch {
	case !slices.Contains([]int{0, 1, majorityVoters, mostVoters}, asked):
		return fmt.Errorf("--voters is %d, must be 1, 3 or 5", asked)
	case asked == 0 && m.Voters == 1:
		return fmt.Errorf("too few voters: the plan has %s, and a mesh needs 3 to survive the loss of one: --voters 3 adds the missing nodes, and --voters 1 accepts the risk", count(m.nodes(), "node"))
	case asked > m.Voters:
		return fmt.Errorf("too few voters: --voters %d needs %[1]d regions, and the plan has %d: choose more regions, or --voters 3", asked, len(m.Regions))
	}
	return nil
}

func (m Mesh) nodes() (n int) {
	for _, r := range m.Regions {
		n += r.Nodes
	}
	return n
}

// clouds returns the clouds that the mesh uses. The first has its DNS zone.
func (m Mesh) clouds() []string {
	return slices.DeleteFunc(slices.Clone(clouds), func(c string) bool {
		return !slices.ContainsFunc(m.Regions, func(r Region) bool { return r.Cloud == c })
	})
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

package tfconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// quota is a limit that a cloud sets for an account.
type quota struct {
	cloud, name string
	title       string // what the cloud calls the things that it counts
	regional    bool   // counted per location
	usual       int    // quota of a new account, or 0 if accounts differ too much to assume one
	taken       int    // used already in a new account
	of          func(Region) int
}

func addresses(r Region) int  { return r.Nodes }
func machines(r Region) int   { return r.Nodes + r.Edges }
func processors(r Region) int { return machines(r) * int(math.Ceil(r.cores)) }
func networks(Region) int     { return 1 }

// AWS publishes its defaults. Google does not: its numbers are those in the refusals that its users report.
var quotas = []quota{
	{cloud: "aws", name: "addresses", title: "elastic IP addresses", regional: true, usual: 5, of: addresses},
	{cloud: "aws", name: "networks", title: "VPCs", regional: true, usual: 5, taken: 1, of: networks},
	{cloud: "aws", name: "vcpus", title: "vCPUs of on-demand instances", regional: true, of: processors},
	{cloud: "gcp", name: "addresses", title: "static IP addresses", regional: true, usual: 8, of: addresses},
	{cloud: "gcp", name: "networks", title: "VPC networks", usual: 5, taken: 1, of: networks},
	{cloud: "gcp", name: "vcpus", title: "CPUs of the machine family", regional: true, of: processors},
	{cloud: "hetzner", name: "servers", title: "servers", of: machines},
	{cloud: "hetzner", name: "vcpus", title: "dedicated vCPUs", of: processors},
}

// Need is what a mesh takes of a quota.
type Need struct {
	Key    string `json:"quota"` // name in --quota: "aws.addresses" or "aws.eu-west-1.addresses".
	Title  string `json:"of"`
	Amount int    `json:"needed"`
	Limit  *int   `json:"limit"` // nil if the quota is unknown
}

// Needs returns what the mesh takes of all quotas. stated has the user's own, as "KEY=NUMBER". The error joins the statements that are
// wrong, or else the quotas that the mesh exceeds.
func (m Mesh) Needs(stated []string) ([]Need, error) {
	own, err := m.parseQuotas(stated)
	if err != nil {
		return nil, err
	}
	var needs []Need
	for _, q := range quotas {
		amounts := map[string]int{}
		for _, r := range m.Regions {
			if r.Cloud == q.cloud {
				amounts[q.key(r)] += q.of(r)
			}
		}
		for _, key := range slices.Sorted(maps.Keys(amounts)) {
			n, whose := Need{Key: key, Title: q.title, Amount: amounts[key] + q.taken, Limit: cmp.Or(own[key], own[q.cloud+"."+q.name])}, "yours"
			if q.taken > 0 {
				n.Title += ", with the default one"
			}
			if n.Limit == nil && q.usual > 0 {
				n.Limit, whose = &q.usual, "that of a new account"
			}
			if needs = append(needs, n); n.Limit != nil && n.Amount > *n.Limit {
				err = errors.Join(err, fmt.Errorf("quota %s (%s): the plan needs %d, and %s is %d: ask the cloud for more and state it with --quota %[1]s=%[3]d, or plan with %[6]s",
					key, n.Title, n.Amount, whose, *n.Limit, q.wayOut()))
			}
		}
	}
	certificates, exceeded := m.certificates(own[certificatesKey])
	return append(needs, certificates), errors.Join(err, exceeded)
}

// Let's Encrypt issues so many new certificates to a registered domain in a week (https://letsencrypt.org/docs/rate-limits/).
const certificatesKey, usualCertificates = "letsencrypt.certificates", 50

// certificates returns what the first apply orders: one for each fixed node, and one wildcard for all edges.
func (m Mesh) certificates(stated *int) (Need, error) {
	n := Need{Key: certificatesKey, Title: "new certificates of a registered domain in a week", Amount: m.nodes(), Limit: cmp.Or(stated, new(usualCertificates))}
	if slices.ContainsFunc(m.Regions, func(r Region) bool { return r.Edges > 0 }) {
		n.Amount++
	}
	if n.Amount <= *n.Limit {
		return n, nil
	}
	return n, fmt.Errorf("quota %s (%s): the plan needs %d, and the limit is %d: plan with fewer fixed nodes, as at a cloud that autoscales; "+
		"or ask Let's Encrypt for more, or give the module a tls_certificate of your own, and add --quota %[1]s=%[3]d", n.Key, n.Title, n.Amount, *n.Limit)
}

func (q quota) key(r Region) string {
	if q.regional {
		return q.cloud + "." + r.Location + "." + q.name
	}
	return q.cloud + "." + q.name
}

func (q quota) wayOut() string {
	switch {
	case q.name == "networks":
		return "fewer regions there"
	case q.name == "vcpus" && q.regional:
		return "more regions"
	case q.name == "vcpus":
		return "another cloud"
	}
	return "larger machines"
}

func (m Mesh) parseQuotas(stated []string) (own map[string]*int, err error) {
	var general, known []string
	for _, q := range quotas {
		general = append(general, q.cloud+"."+q.name)
		for _, r := range m.Regions {
			if r.Cloud == q.cloud {
				known = append(known, q.key(r))
			}
		}
	}
	general = append(general, certificatesKey)
	own, known = map[string]*int{}, append(known, general...)
	for _, text := range stated {
		key, value, _ := strings.Cut(text, "=")
		switch n, notNumber := strconv.Atoi(value); {
		case !slices.Contains(known, key):
			hint := ""
			if near := userinput.Nearest(key, known); near != "" {
				hint = fmt.Sprintf(" did you mean %q?", near)
			}
			err = errors.Join(err, fmt.Errorf("--quota: %q is not a quota of this plan:%s There are %s, and those of one of its regions, such as aws.eu-west-1.vcpus",
				key, hint, strings.Join(general, ", ")))
		case notNumber != nil || n < 0:
			err = errors.Join(err, fmt.Errorf("--quota: %q needs a whole number: write %s=20", text, key))
		default:
			own[key] = &n
		}
	}
	return own, err
}

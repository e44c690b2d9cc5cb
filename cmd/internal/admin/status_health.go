package admin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
)

// meshStatus is the status of a node, with what it has asked the others.
type meshStatus struct {
	api.Status
	Drift         []api.Drift              `json:"drift,omitempty"`
	OtherWarnings map[mesh.NodeID][]string `json:"warnings_of_other_nodes,omitempty"`

	lastRegions map[mesh.NodeID]mesh.Region // of the missing nodes
}

func (s *meshStatus) addOthers(m *api.Mesh) {
	s.Drift, s.OtherWarnings = m.Drift, map[mesh.NodeID][]string{}
	if s.Redundancy != nil && m.SinglePointsOfFailure != nil { // These know the other nodes' recordings.
		s.Redundancy.SinglePointsOfFailure = m.SinglePointsOfFailure
	}
	s.lastRegions = map[mesh.NodeID]mesh.Region{}
	for _, d := range m.Missing {
		s.lastRegions[d.Node] = d.Region
	}
	for _, v := range m.Views {
		switch {
		case v.Node == s.Node:
		case slices.ContainsFunc(m.Missing, func(d api.MissingNode) bool { return d.Node == v.Node }): // has its own line
		case v.View == nil:
			s.OtherWarnings[v.Node] = []string{"settings and warnings not known: " + v.Problem}
		case len(v.View.Warnings) > 0:
			s.OtherWarnings[v.Node] = v.View.Warnings
		}
	}
}

// healthLines describes what is wrong with the mesh beyond the asked node, and what one more failure would cost.
func (s *meshStatus) healthLines() (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	byText := map[string][]mesh.NodeID{}
	for _, id := range slices.Sorted(maps.Keys(s.OtherWarnings)) {
		for _, text := range s.OtherWarnings[id] {
			byText[text] = append(byText[text], id)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		add("Warning of %s: %s", joinNodes(byText[text]), text)
	}
	for _, d := range s.Drift {
		groups := make([]string, len(d.Groups))
		for i, g := range d.Groups {
			groups[i] = joinNodes(g)
		}
		add("Warning: nodes disagree on %s: one value on %s", d.Key, strings.Join(groups, ", another on "))
	}
	r := s.Redundancy
	if r == nil {
		return lines
	}
	for _, d := range r.Missing {
		with := dutiesText(d)
		if with == "" && d.Ephemeral && s.Ownership.Leader != "" {
			add("Warning: the autoscaled voter %s is gone (last seen %s ago): the leader replaces it as soon as another node can vote", d.Node, ageText(d.LastSeen, s.Time))
			continue
		}
		if with != "" {
			with = ", and with it " + with
		}
		add("Warning: %s is missing (last seen %s ago)%s: start it, or revoke it if it is gone for good", d.Node, ageText(d.LastSeen, s.Time), with)
	}
	switch {
	case s.Ownership.Leader == "":
	case r.FailureTolerance == 0:
		add("Failure tolerance: none")
	default:
		add("Failure tolerance: the quorum survives the loss of %d of the live voters", r.FailureTolerance)
	}
	for _, d := range r.SinglePointsOfFailure {
		add("Single point of failure: %s has %s", d.Node, dutiesText(d))
	}
	return lines
}

func dutiesText(d api.NodeDuties) string {
	if d.Holds != "" {
		return d.Holds
	}
	var duties []string // Release 0.4 has no words for them.
	if d.Database {
		duties = append(duties, "the calls database")
	}
	if d.Issuer {
		duties = append(duties, "the intermediate CA that admits nodes and renews their certificates")
	}
	return strings.Join(duties, " and ")
}

func joinNodes(ids []mesh.NodeID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = string(id)
	}
	return strings.Join(names, " ")
}

// missingText names the nodes that an answer lacks, each with the reason.
func missingText(missing []mesh.Missing) string {
	parts := make([]string, len(missing))
	for i, m := range missing {
		parts[i] = fmt.Sprintf("%s (%s)", m.Node, m.Problem)
	}
	return visibleLines(strings.Join(parts, ", "))
}

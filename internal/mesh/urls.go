package mesh

import (
	"slices"
	"strings"
)

const (
	// EdgePath follows a shared URL, and is followed by the ID of the edge that a client is meant for.
	EdgePath = "/edge/"
	// RegionSeparator joins regions to one label of the mesh's zone, which resolves to their nodes.
	RegionSeparator = "--"

	maxLabelBytes = 63
	// edgePathProtocol is the first Protocol whose nodes know EdgePath and RegionSeparator.
	edgePathProtocol = 3
)

// URLs makes every URL that the mesh hands out, from the list of its members.
//
// The invariant: the host of such a URL leads to several nodes, and each of them serves the URL. LiveKit's SDKs
// resume only at the URL that they were given, and a link may be opened after months. So a URL begins with a
// NodeInfo.SharedURL, and names its edge in the path. The node that a client reaches forwards the signalling there.
//
// A node's own URL is the fallback if the mesh has no shared one, or none that stays inside a pin.
type URLs []NodeInfo

// Edge returns the URL at which an SDK joins at a node, in a room with a pin, which may be empty.
func (all URLs) Edge(n *NodeInfo, pin Pin) string {
	if base := all.shared(n, pin); base != "" && all.upgraded() {
		return base + EdgePath + string(n.ID)
	}
	return n.ClientURL
}

// Link returns the http(s) URL that links begin with, or "" if no node has one. It is that of the preferred node,
// unless that has left or is outside the pin.
func (all URLs) Link(preferred NodeID, pin Pin) string {
	rank := func(n *NodeInfo) int {
		switch {
		case n.ClientURL == "":
			return 0
		case !pin.Allows(n.Region):
			return 1
		case n.ID == preferred:
			return 4
		case n.Draining:
			return 2
		}
		return 3
	}
	best := new(NodeInfo)
	for i := range all {
		if rank(&all[i]) > rank(best) {
			best = &all[i]
		}
	}
	if base := all.shared(best, pin); base != "" {
		return HTTPURL(base)
	}
	return HTTPURL(best.ClientURL)
}

// shared returns a URL that leads to a node and to others, all of them inside the pin, or "".
func (all URLs) shared(n *NodeInfo, pin Pin) string {
	if n.SharedURL == "" || pin == "" {
		return n.SharedURL
	}
	named, leaves := all.upgraded(), false
	for i := range all {
		if o := &all[i]; pin.Allows(o.Region) {
			named = named && (o.RegionNames || o.ClientURL == "")
		} else if o.SharedURL == n.SharedURL || o.SharedURL == "" {
			leaves = true
		}
	}
	switch {
	case named && n.RegionNames && pin.Allows(n.Region):
		return strings.Replace(n.SharedURL, "://", "://"+regionsLabel(n.Region, pin)+".", 1)
	case leaves:
		return ""
	}
	return n.SharedURL
}

func (all URLs) upgraded() bool {
	return !slices.ContainsFunc(all, func(n NodeInfo) bool { return n.Protocol < edgePathProtocol })
}

// regionsLabel returns the DNS label for one region of a pin, and as many of its others as fit.
func regionsLabel(first Region, pin Pin) string {
	label := string(first)
	for _, r := range pin.Regions() {
		longer := label + RegionSeparator + string(r)
		if r != first && len(longer) <= maxLabelBytes && !strings.Contains(string(first+r), RegionSeparator) {
			label = longer
		}
	}
	return label
}

// HTTPURL converts ws:// to http:// and wss:// to https://.
func HTTPURL(clientURL string) string {
	if rest, ok := strings.CutPrefix(clientURL, "ws"); ok {
		return "http" + rest
	}
	return clientURL
}

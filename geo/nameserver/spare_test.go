package nameserver

import (
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/geo"
)

// A client whose node fails has only the addresses in its cache.
func TestLoneEdgeGetsASpare(t *testing.T) {
	edges := world()
	for i := range edges {
		edges[i].SharedURL = "wss://call.example.org"
	}
	edges[1].Draining = true
	s := newServer(t, func() []geo.Edge { return edges })
	for _, c := range []struct {
		label string
		kind  uint16
		want  []string
	}{
		{"", dns.TypeA, []string{"192.0.2.3", "192.0.2.1"}},
		{"", dns.TypeAAAA, []string{"2001:db8::3", "2001:db8::1"}},
		{"ap-south--eu-central.", dns.TypeA, []string{"192.0.2.3", "192.0.2.4"}},
		{"ap-south--gone.", dns.TypeA, []string{"192.0.2.4"}},
		{"us-east.", dns.TypeA, []string{"192.0.2.1"}},
		{"eu-central-1.", dns.TypeA, []string{"192.0.2.3"}},
		{"gone--too.", dns.TypeA, []string{}},
	} {
		m, _ := s.answer(question(c.label+"call.example.org.", c.kind), european)
		require.Equal(t, c.want, values(m), c.label)
	}
}

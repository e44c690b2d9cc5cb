package nameserver

import (
	"net/netip"
	"strings"

	"github.com/miekg/dns"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

const (
	maxUDPBytes     = 1232 // passes every path without fragmentation (RFC 9715)
	negativeSeconds = 10   // how long negative answers may be cached
	challengeLabel  = "_acme-challenge."
)

// Results of questions, used as metric labels.
const (
	resultAnswered  = "answered"
	resultEmpty     = "empty"   // the name exists, but has no records of that type
	resultUnknown   = "unknown" // the name does not exist
	resultRefused   = "refused"
	resultTruncated = "truncated" // above the rate limit: the client should retry over TCP
	resultDropped   = "dropped"   // above the rate limit
)

// answer returns the answer to a question from an address. Malformed questions are refused.
func (s *Server) answer(req *dns.Msg, from netip.Addr) (*dns.Msg, string) {
	m := new(dns.Msg)
	m.SetReply(req)
	m.RecursionAvailable = false
	opt := req.IsEdns0()
	var subnet *dns.EDNS0_SUBNET
	if opt != nil {
		m.SetEdns0(maxUDPBytes, false)
		if opt.Version() != 0 {
			m.Rcode = dns.RcodeBadVers // SetReply and Pack store its upper bits in the OPT record
			return m, resultRefused
		}
		subnet = clientSubnet(opt)
	}
	if req.Opcode != dns.OpcodeQuery || len(req.Question) != 1 {
		m.Rcode = dns.RcodeNotImplemented
		return m, resultRefused
	}
	q := req.Question[0]
	name := dns.CanonicalName(q.Name)
	if q.Qclass != dns.ClassINET || !dns.IsSubDomain(s.apex, name) || q.Qtype == dns.TypeAXFR || q.Qtype == dns.TypeIXFR {
		m.Rcode = dns.RcodeRefused
		return m, resultRefused
	}
	m.Authoritative = true
	client := netip.PrefixFrom(from, from.BitLen())
	if network, ok := subnetPrefix(subnet); ok {
		client = network
	}
	known := s.fill(m, q, name, client)
	if subnet != nil {
		subnet.SourceScope = 0
		if len(m.Answer) > 0 && (q.Qtype == dns.TypeA || q.Qtype == dns.TypeAAAA) {
			subnet.SourceScope = subnet.SourceNetmask // other networks may get different answers
		}
		o := m.IsEdns0()
		o.Option = append(o.Option, subnet)
	}
	switch {
	case len(m.Answer) > 0:
		return m, resultAnswered
	case known:
		m.Ns = []dns.RR{s.soa(negativeSeconds)}
		return m, resultEmpty
	default:
		m.Rcode = dns.RcodeNameError
		m.Ns = []dns.RR{s.soa(negativeSeconds)}
		return m, resultUnknown
	}
}

// fill adds the records of a name to m, and reports whether the name exists.
func (s *Server) fill(m *dns.Msg, q dns.Question, name string, client netip.Prefix) bool {
	label := strings.TrimSuffix(strings.TrimSuffix(name, s.apex), ".")
	if rest, ok := strings.CutPrefix(name, challengeLabel); ok {
		if s.deps.TXT != nil && q.Qtype == dns.TypeTXT {
			for _, text := range s.deps.TXT(strings.TrimSuffix(rest, ".")) {
				m.Answer = append(m.Answer, &dns.TXT{Hdr: header(q.Name, dns.TypeTXT, 1), Txt: []string{text}})
			}
		}
		return true // resolvers that ask before the challenge exists would cache "no such name"
	}
	v := s.view(client)
	var a, aaaa []netip.Addr
	switch node, ok := v.node(mesh.NodeID(label)); {
	case label == "":
		a, aaaa = v.nearest("")
	case ok:
		a, aaaa = addresses(node)
	case v.regions(label) != "":
		a, aaaa = v.nearest(v.regions(label))
	default:
		return false
	}
	switch q.Qtype {
	case dns.TypeA:
		for _, addr := range a {
			m.Answer = append(m.Answer, s.address(q.Name, addr))
		}
	case dns.TypeAAAA:
		for _, addr := range aaaa {
			m.Answer = append(m.Answer, s.address(q.Name, addr))
		}
	case dns.TypeNS:
		if label == "" {
			s.nameServers(m, q.Name, v)
		}
	case dns.TypeSOA:
		if label == "" {
			m.Answer = append(m.Answer, s.soa(uint32(s.cfg.TTL.Seconds())))
		}
	case dns.TypeANY:
		m.Answer = append(m.Answer, &dns.HINFO{Hdr: header(q.Name, dns.TypeHINFO, uint32(s.cfg.TTL.Seconds())), Cpu: "RFC8482"})
	}
	return true
}

func header(name string, kind uint16, seconds uint32) dns.RR_Header {
	return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: seconds}
}

func (s *Server) address(name string, addr netip.Addr) dns.RR {
	seconds := uint32(s.cfg.TTL.Seconds())
	if addr.Is4() {
		return &dns.A{Hdr: header(name, dns.TypeA, seconds), A: addr.AsSlice()}
	}
	return &dns.AAAA{Hdr: header(name, dns.TypeAAAA, seconds), AAAA: addr.AsSlice()}
}

// nameServers adds the zone's name servers, with their addresses if they belong to the zone.
func (s *Server) nameServers(m *dns.Msg, name string, v view) {
	for _, n := range v.nameServers() {
		host := string(n.ID) + "." + s.serverDomain
		m.Answer = append(m.Answer, &dns.NS{Hdr: header(name, dns.TypeNS, nsSeconds), Ns: host})
		if s.serverDomain != s.apex {
			continue
		}
		a, aaaa := addresses(n)
		for _, addr := range append(a, aaaa...) {
			m.Extra = append(m.Extra, s.address(host, addr))
		}
	}
}

// nsSeconds is how long the list of name servers may be cached. It is longer than for addresses, because the parent zone lists them
// too.
const nsSeconds = 300

func (s *Server) soa(seconds uint32) *dns.SOA {
	primary := "hostmaster." + s.apex // not a host name, so never resolved
	if ns := s.view(netip.Prefix{}).nameServers(); len(ns) > 0 {
		primary = string(ns[0].ID) + "." + s.serverDomain
	}
	return &dns.SOA{
		Hdr: header(s.apex, dns.TypeSOA, seconds), Ns: primary, Mbox: "hostmaster." + s.apex,
		Serial: s.serial, Refresh: 3600, Retry: 600, Expire: 86400, Minttl: negativeSeconds,
	}
}

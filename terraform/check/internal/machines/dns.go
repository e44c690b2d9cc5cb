//go:build linux

package machines

import (
	"fmt"
	"net"
	"strings"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"
)

// serveDNS starts a recursive resolver. Its sockets are opened by way of within, and closed by a function that atEnd gets.
func (c *Cloud) serveDNS(within func(func() error) error, address string, atEnd func(func())) {
	var udp net.PacketConn
	var tcp net.Listener
	require.NoError(c.t, within(func() (err error) {
		if udp, err = new(net.ListenConfig).ListenPacket(c.t.Context(), "udp4", address); err == nil {
			tcp, err = new(net.ListenConfig).Listen(c.t.Context(), "tcp4", address)
		}
		return err
	}))
	atEnd(func() { _, _ = udp.Close(), tcp.Close() })
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		reply.RecursionAvailable = true
		reply.Answer, reply.Rcode = c.resolve(strings.ToLower(query.Question[0].Name), query.Question[0].Qtype)
		_ = w.WriteMsg(reply)
	})
	go func() { _ = dns.ActivateAndServe(nil, udp, handler) }()
	go func() { _ = dns.ActivateAndServe(tcp, nil, handler) }()
}

// resolve answers from the cloud's own names, from its records, or from the name servers that they delegate to. It caches no reply.
func (c *Cloud) resolve(name string, kind uint16) (answer []dns.RR, code int) {
	if kind == dns.TypeAAAA { // the cloud has no IPv6
		return nil, dns.RcodeSuccess
	}
	c.mu.Lock()
	records := c.records
	c.mu.Unlock()
	if c.handler(strings.TrimSuffix(name, ".")) != nil {
		records = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 300}, A: net.ParseIP(Internet)}}
	}
	code = dns.RcodeNameError
	for _, r := range records {
		if ns, ok := r.(*dns.NS); ok && dns.IsSubDomain(ns.Hdr.Name, name) {
			if reply := askServer(records, ns.Ns, name, kind); reply != nil {
				return reply.Answer, reply.Rcode
			}
			code = dns.RcodeServerFailure
		} else if r.Header().Name == name {
			code = dns.RcodeSuccess
			if r.Header().Rrtype == kind {
				answer = append(answer, r)
			}
		}
	}
	return answer, code
}

// askServer returns the authoritative reply of a name server, or nil.
func askServer(records []dns.RR, server, name string, kind uint16) *dns.Msg {
	for _, r := range records {
		if a, ok := r.(*dns.A); ok && a.Hdr.Name == server {
			query := new(dns.Msg).SetQuestion(name, kind)
			query.RecursionDesired = false
			if reply, err := dns.Exchange(query, a.A.String()+":53"); err == nil && reply.Authoritative {
				return reply
			}
		}
	}
	return nil
}

// SetRecords replaces the DNS records by lines of a zone file.
func (c *Cloud) SetRecords(lines ...string) {
	c.t.Helper()
	var records []dns.RR
	for _, line := range lines {
		r, err := dns.NewRR(line)
		require.NoError(c.t, err)
		records = append(records, r)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.records = records
}

// LoadRecords replaces the DNS records by those of all hosted zones, without those that name Route 53's own servers. Queries do not
// go to moto, which on a busy machine answers later than the 2 s that Pebble waits.
func (c *Cloud) LoadRecords() {
	c.t.Helper()
	var list struct {
		Zones []struct {
			ID   string `xml:"Id"`
			Name string
		} `xml:"HostedZones>HostedZone"`
	}
	require.NoError(c.t, c.get("route53", "us-east-1", "/2013-04-01/hostedzone", &list))
	var lines []string
	for _, zone := range list.Zones {
		var content struct {
			Sets []struct {
				Name, Type string
				TTL        int
				Values     []string `xml:"ResourceRecords>ResourceRecord>Value"`
			} `xml:"ResourceRecordSets>ResourceRecordSet"`
		}
		require.NoError(c.t, c.get("route53", "us-east-1", "/2013-04-01/hostedzone/"+strings.TrimPrefix(zone.ID, "/hostedzone/")+"/rrset", &content))
		for _, set := range content.Sets {
			if dns.Fqdn(set.Name) == dns.Fqdn(zone.Name) && (set.Type == "NS" || set.Type == "SOA") {
				continue
			}
			for _, value := range set.Values {
				lines = append(lines, fmt.Sprintf("%s %d IN %s %s", dns.Fqdn(set.Name), set.TTL, set.Type, value))
			}
		}
	}
	c.SetRecords(lines...)
}

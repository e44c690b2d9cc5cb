package serve

import (
	"context"
	"net"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/api"
)

// answerNames makes this process use a DNS server on loopback that has only the given records. If fails is set, it answers every
// question with an error.
func answerNames(t *testing.T, fails bool, records ...string) {
	t.Helper()
	var known []dns.RR
	for _, text := range records {
		rr, err := dns.NewRR(text)
		require.NoError(t, err)
		known = append(known, rr)
	}
	pc, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", "127.0.0.1:0")
	require.NoError(t, err)
	server := &dns.Server{PacketConn: pc, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
		q, answer := r.Question[0], new(dns.Msg).SetRcode(r, dns.RcodeNameError)
		if fails {
			answer.Rcode = dns.RcodeServerFailure
		}
		for _, rr := range known {
			if rr.Header().Name == q.Name {
				answer.Rcode = dns.RcodeSuccess
				if rr.Header().Rrtype == q.Qtype {
					answer.Answer = append(answer.Answer, rr)
				}
			}
		}
		_ = w.WriteMsg(answer)
	})}
	done := make(chan error, 1)
	go func() { done <- server.ActivateAndServe() }()
	usual := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", pc.LocalAddr().String())
	}}
	t.Cleanup(func() {
		net.DefaultResolver = usual
		_ = pc.Close()
		<-done
	})
}

// Every kind of DNS problem has its own finding, which says what to do.
func TestDoctorNames(t *testing.T) {
	const (
		here      = "us.call.example.test. 60 IN A 127.0.0.1"
		elsewhere = "us.call.example.test. 60 IN A 127.0.0.2"
		delegated = "call.example.test. 60 IN NS us.call.example.test."
	)
	config := stoppedNode(t, testCA(t), "ws://us.call.example.test", nil, "dns: {zone: call.example.test}")
	for name, tt := range map[string]struct {
		records []string
		fails   bool
		want    []api.Finding
	}{
		"all is well": {records: []string{here, delegated}, want: []api.Finding{
			{Check: "dns", State: api.FindingOK, Text: "us.call.example.test points to this machine (127.0.0.1)"},
			{Check: "zone", State: api.FindingOK, Text: "call.example.test is delegated to us.call.example.test"},
		}},
		"another machine": {records: []string{elsewhere, delegated}, want: []api.Finding{
			{Check: "dns", State: api.FindingWarning, Text: "points to 127.0.0.2, which is not this machine: correct the record"},
		}},
		"no record": {records: []string{delegated}, want: []api.Finding{
			{Check: "dns", State: api.FindingProblem, Text: "the name us.call.example.test does not exist: create a DNS record for it"},
		}},
		"no delegation": {records: []string{here}, want: []api.Finding{
			{Check: "dns", State: api.FindingProblem, Text: "the mesh's own zone call.example.test is not delegated: create NS records"},
		}},
		"no answer": {fails: true, want: []api.Finding{
			{Check: "dns", State: api.FindingWarning, Text: "us.call.example.test cannot be looked up from here"},
			{Check: "zone", State: api.FindingWarning, Text: "the name servers of call.example.test do not answer"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			answerNames(t, tt.fails, tt.records...)
			requireFindings(t, config, tt.want...)
		})
	}
}

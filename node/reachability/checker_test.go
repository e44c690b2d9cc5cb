package reachability

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/meshpb/knockpb"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	unknown   = knockpb.State_STATE_UNSPECIFIED
	open      = knockpb.State_STATE_OPEN
	silent    = knockpb.State_STATE_SILENT
	refused   = knockpb.State_STATE_REFUSED
	elsewhere = knockpb.State_STATE_ELSEWHERE
	unnamed   = knockpb.State_STATE_UNNAMED
)

func TestJudge(t *testing.T) {
	addresses := Addresses{URL: "https://a.example", UDP: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.5:7882")}, TCP: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.5:7881")}}
	at := func(u, udp, tcp knockpb.State) Findings {
		return Findings{URL: Finding{u, "192.0.2.1:443"}, UDP: []Finding{{State: udp}}, TCP: []Finding{{State: tcp}}}
	}
	for name, c := range map[string]struct {
		found []Findings
		want  map[string]string // part of the problem; "": reachable
	}{
		"no findings":          {nil, map[string]string{}},
		"all open":             {[]Findings{at(open, open, open)}, map[string]string{HTTP: "", UDP: "", TCP: ""}},
		"one node reaches it":  {[]Findings{at(silent, silent, refused), at(open, open, open)}, map[string]string{HTTP: "", UDP: "", TCP: ""}},
		"not testable":         {[]Findings{at(unknown, unknown, unknown)}, map[string]string{}},
		"firewall":             {[]Findings{at(silent, silent, silent)}, map[string]string{HTTP: "open the port", UDP: "open the port", TCP: "open the port"}},
		"refused":              {[]Findings{at(refused, open, open)}, map[string]string{HTTP: "https://a.example (192.0.2.1:443) refuses connections", UDP: "", TCP: ""}},
		"wrong DNS record":     {[]Findings{at(elsewhere, open, open)}, map[string]string{HTTP: "correct the DNS record", UDP: "", TCP: ""}},
		"no DNS record":        {[]Findings{at(unnamed, open, open)}, map[string]string{HTTP: "create a DNS record", UDP: "", TCP: ""}},
		"behind NAT":           {[]Findings{at(open, silent, open), at(open, silent, open)}, map[string]string{HTTP: "", UDP: "media.addresses", TCP: ""}},
		"one of two addresses": {[]Findings{{UDP: []Finding{{State: silent}, {State: open}}}}, map[string]string{UDP: ""}},
	} {
		t.Run(name, func(t *testing.T) {
			got := Judge(addresses, c.found...)
			require.Len(t, got, len(c.want))
			for transport, part := range c.want {
				problem, ok := got[transport]
				require.True(t, ok)
				require.Equal(t, part == "", problem == "", problem)
				require.Contains(t, problem, part)
			}
		})
	}
	require.Empty(t, JudgeAlone(addresses.URL, at(silent, unknown, unknown)), "some networks do not route their public address from inside")
	require.Contains(t, JudgeAlone(addresses.URL, at(elsewhere, unknown, unknown))[HTTP], "correct the DNS record")
}

func TestTryURL(t *testing.T) {
	k := &Checker{active: map[Token]struct{}{{7}: {}}}
	serve := func(h http.Handler, secure bool) string {
		s := httptest.NewUnstartedServer(h)
		if secure {
			s.StartTLS()
		} else {
			s.Start()
		}
		t.Cleanup(s.Close)
		return s.URL
	}
	gone := httptest.NewServer(k)
	cases := map[string]struct {
		url   string
		token Token
		want  knockpb.State
	}{
		"this node":        {serve(k, false), Token{7}, open},
		"over TLS":         {serve(k, true), Token{7}, open},
		"another node":     {serve(k, false), Token{8}, open},
		"another server":   {serve(http.NotFoundHandler(), false), Token{7}, elsewhere},
		"a redirect":       {serve(http.RedirectHandler("/", http.StatusFound), false), Token{7}, elsewhere},
		"plain behind TLS": {strings.Replace(serve(k, false), "http:", "https:", 1), Token{7}, elsewhere},
		"closed port":      {gone.URL, Token{7}, refused},
		"unknown name":     {"http://" + strings.Repeat("x", 64) + ".invalid", Token{7}, unnamed}, // too long a label for any name server to be asked
	}
	gone.Close() // after the others have their ports
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			u, err := url.Parse(c.url)
			require.NoError(t, err)
			f := probe{token: c.token, url: u}.tryURL(t.Context())
			require.Equal(t, c.want, f.State)
			if c.want != unnamed {
				require.Equal(t, u.Host, f.Address)
			}
		})
	}
}

func TestTryMediaPorts(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	tcp := netip.MustParseAddrPort(l.Addr().String())
	require.Equal(t, open, probe{}.tryTCP(t.Context(), tcp))
	require.NoError(t, l.Close())
	require.Equal(t, refused, probe{}.tryTCP(t.Context(), tcp))

	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	udp := netip.MustParseAddrPort(c.LocalAddr().String())
	received := make(chan []byte, 1)
	go func() {
		b := make([]byte, 100)
		for {
			n, from, err := c.ReadFrom(b)
			if err != nil {
				return
			}
			select {
			case received <- bytes.Clone(b[:n]): // the first is lost
			default:
				answer := append([]byte{1, 1, 0, 0}, b[4:20]...)
				_, _ = c.WriteTo(answer, from)
			}
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), testneed.Patience)
	defer cancel()
	require.Equal(t, open, probe{token: Token{7}}.tryUDP(ctx, udp))
	require.Equal(t, append([]byte{0, 1, 0, 0, 0x21, 0x12, 0xa4, 0x42, 7}, make([]byte, 11)...), <-received)
	require.NoError(t, c.Close())
	require.Equal(t, refused, probe{token: Token{7}}.tryUDP(ctx, udp))
}

// FuzzRequest: only addresses that clients could use are tested, whatever a node requests.
func FuzzRequest(f *testing.F) {
	for _, r := range []*knockpb.Request{
		{Token: make([]byte, 12), Url: "https://a.example:7443", Udp: []string{"192.0.2.1:7882", "[2001:db8::1]:7882"}, Tcp: []string{"192.0.2.1:7881"}},
		{Token: make([]byte, 11), Url: "file:///etc/passwd"},
		{Token: make([]byte, 12), Url: "http://user:secret@a", Udp: []string{"0.0.0.0:1"}},
	} {
		b, err := proto.Marshal(r)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var r knockpb.Request
		if proto.Unmarshal(b, &r) != nil {
			return
		}
		v, err := parse(&r)
		if err != nil {
			return
		}
		require.LessOrEqual(t, max(len(v.udp), len(v.tcp)), maxAddresses)
		if v.url != nil {
			require.Contains(t, []string{"http", "https"}, v.url.Scheme)
			require.NotEmpty(t, v.url.Hostname())
		}
	})
}

package test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/certificate"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testacme"
)

const testZone = "call.example.org"

// Two nodes get certificates for their own names and the mesh's name, while the authority sends all its requests (DNS, HTTP-01, DNS-01) to a third node.
// Clients are not directed to the two nodes before that.
func TestNamesOfAMesh(t *testing.T) {
	t.Parallel()
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	loopback := func() netip.AddrPort { return netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), freePort(t)) }

	asked := testConfig(t, ca, dir, "eu-west", "eu-west-1")
	asked.Mesh.Bootstrap = true
	asked.DNS = node.DNSConfig{Listen: loopback(), Zone: testZone}
	asked.HTTP.TLS.Redirect = loopback()
	first := runNode(t, asked)
	authority := testacme.New(t, testacme.Config{HTTPPort: int(asked.HTTP.TLS.Redirect.Port()), DNS: asked.DNS.Listen.String()})

	for challenge, region := range map[string]mesh.Region{certificate.HTTP01: "us-east", certificate.DNS01: "ap-south"} {
		cfg := testConfig(t, ca, dir, region, mesh.NodeID(region+"-1"))
		cfg.Mesh.Seeds = []string{asked.Mesh.Listen.String()}
		cfg.DNS.Zone = testZone
		cfg.HTTP.TLS = node.TLSConfig{Mode: node.TLSACME, Redirect: loopback(), ACME: certificate.ACME{
			Directory: authority.Directory, Roots: authority.Roots, Challenge: challenge,
		}}
		n := runNode(t, cfg)
		require.Eventually(t, func() bool { return len(n.NotReady()) == 0 }, patience(t), 20*time.Millisecond, "%s: %v", challenge, n.NotReady())
		require.Eventually(t, func() bool {
			info, ok := first.gossip.Lookup(cfg.ID)
			return ok && info.ClientURL == "wss://"+string(cfg.ID)+"."+testZone+":"+portText(cfg.HTTP.Listen)
		}, patience(t), 20*time.Millisecond)

		// A client that knows only a name connects, and accepts the certificate.
		client := &http.Client{Transport: &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: authority.Issuer},
			DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
				host, port, err := net.SplitHostPort(addr)
				if err != nil {
					return nil, err
				}
				found := ask(t, asked.DNS.Listen, host+".", dns.TypeA)
				return (&net.Dialer{}).DialContext(ctx, network, net.JoinHostPort(found.Answer[0].(*dns.A).A.String(), port))
			},
		}}
		t.Cleanup(client.CloseIdleConnections)
		for _, host := range []string{string(cfg.ID) + "." + testZone, testZone} {
			res, err := client.Get("https://" + host + ":" + portText(cfg.HTTP.Listen) + "/readyz")
			require.NoError(t, err)
			var ready struct{ Ready bool }
			require.NoError(t, json.NewDecoder(res.Body).Decode(&ready))
			require.NoError(t, res.Body.Close())
			require.True(t, ready.Ready)
		}
		jwt, err := token.Mint(testKey, testSecret, token.Claims{Identity: "a", Grant: token.Grant{RoomJoin: true, Room: "r"}}, time.Hour, time.Now())
		require.NoError(t, err)
		ws, _, err := websocket.Dial(t.Context(), n.cfg.HTTP.ClientURL+"/rtc?protocol=16&sdk=go&version=2.0.0&access_token="+jwt, &websocket.DialOptions{HTTPClient: client})
		require.NoError(t, err)
		require.NoError(t, ws.CloseNow())
	}
	require.Len(t, ask(t, asked.DNS.Listen, testZone+".", dns.TypeNS).Answer, 1, "one node answers DNS")
}

func portText(a netip.AddrPort) string {
	_, port, _ := net.SplitHostPort(a.String())
	return port
}

func ask(t *testing.T, server netip.AddrPort, name string, kind uint16) *dns.Msg {
	t.Helper()
	c := dns.Client{Timeout: patience(t)}
	m, _, err := c.ExchangeContext(t.Context(), new(dns.Msg).SetQuestion(name, kind), server.String())
	require.NoError(t, err)
	require.NotEmpty(t, m.Answer, name)
	return m
}

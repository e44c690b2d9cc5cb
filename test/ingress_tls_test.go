package test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testneed"
	"github.com/meridian-sfu/meridian/test/support/testnode"
)

func TestEncoderAtTheWrongPortOrWithFailingTLSIsLogged(t *testing.T) {
	cert, key, err := testnode.NewCA(t).Issue("clients", time.Hour)
	require.NoError(t, err)
	loopback := netip.MustParseAddr("127.0.0.1")
	n := testnode.New(t, testnode.NewCA(t), func(c *node.Config) {
		c.Projects.SealKey = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
		c.HTTP.TLS = node.TLSConfig{Mode: node.TLSFiles, Read: func() ([]byte, []byte, error) { return cert, key, nil }}
		c.Ingress.RTMP, c.Ingress.RTMPS = netip.AddrPortFrom(loopback, freePort(t)), netip.AddrPortFrom(loopback, freePort(t))
		c.Ingress.Host = "live.example.org"
	})
	n.Start(t)
	plain, secure := n.Config.Ingress.RTMP.String(), n.Config.Ingress.RTMPS.String()
	for _, port := range []string{plain, secure} { // health checks
		conn, err := net.Dial("tcp", port)
		require.NoError(t, err)
		require.NoError(t, conn.(*net.TCPConn).CloseWrite())
		_, _ = io.Copy(io.Discard, conn)
		require.NoError(t, conn.Close())
	}
	require.Zero(t, n.Log.Count("encoder refused"))
	require.Equal(t, 1, n.Log.Count("WARN", "certificate lacks the host", "live.example.org"))

	causes := map[string]string{
		"rtmp://" + secure: "with rtmps://", "rtmps://" + plain: "with rtmp://", "rtmps://" + secure: "TLS handshake failed",
	}
	for to := range causes {
		for range 2 {
			_, err := tryRTMPFrom(t, new(net.Dialer).DialContext, to+"/live/key", &tls.Config{RootCAs: x509.NewCertPool()})
			require.Error(t, err)
		}
	}
	require.Eventually(t, func() bool {
		families, _ := n.Registry.Gather()
		var total float64
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if f.GetName() == "meridian_ingress_connections_total" {
					total += m.GetCounter().GetValue()
				}
			}
		}
		return total == 6 && n.Log.Count("encoder refused") >= len(causes)
	}, testneed.Patience, 10*time.Millisecond)
	for _, cause := range causes {
		require.Equal(t, 1, n.Log.Count("encoder refused", cause), cause)
	}
}

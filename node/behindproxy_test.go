package node

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestURLShowsAProxy(t *testing.T) {
	for _, c := range []struct {
		listen, url string
		tls, behind bool
	}{
		{"0.0.0.0:443", "wss://call.example.org", true, false},
		{"0.0.0.0:7880", "", false, false},
		{"0.0.0.0:7880", "ws://" + publicHost + ":7880", false, false},
		{"127.0.0.1:7880", "", false, false},
		{"0.0.0.0:7880", "ws://127.0.0.1:7890", false, false},
		{"127.0.0.1:7880", "wss://call.example.org", false, true},
		{"127.0.0.1:443", "wss://call.example.org", true, true},
		{"0.0.0.0:7880", "wss://call.example.org:7880", false, true},
		{"0.0.0.0:8443", "wss://call.example.org", true, true},
	} {
		h := HTTPConfig{Listen: netip.MustParseAddrPort(c.listen), ClientURL: c.url}
		if c.tls {
			h.TLS.Mode = TLSACME
		}
		assert.Equal(t, c.behind, h.behindProxy(), "%+v", c)
	}
}

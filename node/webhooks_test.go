package node

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/webhook"
)

func TestWebhookOfThisNode(t *testing.T) {
	c := DefaultConfig()
	c.HTTP.Listen, c.HTTP.ClientURL = netip.MustParseAddrPort("0.0.0.0:7880"), "wss://us-east-1.example.org"
	c.Media.Addresses = []netip.Addr{netip.MustParseAddr("203.0.113.10")}
	for url, own := range map[string]bool{
		"http://127.0.0.1:7880/x": true, "http://localhost:7880": true, "http://203.0.113.10:7880": true, "https://us-east-1.example.org/hooks": true,
		"http://127.0.0.1:3000/x": false, "http://203.0.113.11:7880": false, "https://app.example.org/hooks": false,
	} {
		c.Webhooks = []Webhook{{URL: url}}
		require.Equal(t, own, len(c.WebhookWarnings()) == 1, url)
	}
}

func TestNodeIsNoWebhookReceiver(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader("{}"))
	require.False(t, misdirected(httptest.NewRecorder(), r))
	r.Header.Set("Content-Type", webhook.ContentType)
	w := httptest.NewRecorder()
	require.True(t, misdirected(w, r))
	require.Equal(t, http.StatusMisdirectedRequest, w.Code)
}

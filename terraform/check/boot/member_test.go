//go:build linux

package boot

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testpasskey"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/terraform/check/internal/machines"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// member is a user of the tutorial's mesh, with a passkey and a meeting link.
type member struct {
	t       *testing.T
	cloud   *machines.Cloud
	passkey *testpasskey.Passkey
	link    struct{ Code string }
}

type fields = map[string]any

// newMember takes the first invitation in a text, at the node with an address.
func newMember(t *testing.T, cloud *machines.Cloud, address, printed string) *member {
	m := &member{t: t, cloud: cloud}
	code := regexp.MustCompile(`#invite=(\S+)`).FindStringSubmatch(printed)[1]
	var opened struct{ Options json.RawMessage }
	var tokens struct{ Token string }
	var made json.RawMessage
	require.NoError(t, m.post(address, "", "/v1/sign-in/invitation", fields{"code": code}, &opened))
	m.passkey, made = testpasskey.Create("https://"+domain, opened.Options)
	proof := fields{"code": code, "credential": made, "device": "phone"}
	require.NoError(t, m.post(address, "", "/v1/sign-in/register", proof, &tokens))
	require.NoError(t, m.post(address, tokens.Token, "/v1/links", fields{}, &m.link))
	return m
}

func (m *member) post(address, token, path string, body fields, answer any) error {
	transport := &http.Transport{
		TLSClientConfig: trusting(m.t, m.cloud), DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address+":443")
		},
	}
	client := apiclient.Client{HTTP: &http.Client{Timeout: 10 * time.Second, Transport: transport}, Token: token}
	return client.Call(m.t.Context(), http.MethodPost, "https://"+domain+path, body, answer)
}

// isServedBy waits until the member can sign in at a node, and the link opens there.
func (m *member) isServedBy(address string) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		var asked struct{ Options json.RawMessage }
		require.NoError(c, m.post(address, "", "/v1/meeting/check", fields{"link": m.link.Code}, new(any)))
		require.NoError(c, m.post(address, "", "/v1/sign-in/challenge", fields{}, &asked))
		proof := fields{"credential": m.passkey.Get(asked.Options), "device": "phone"}
		require.NoError(c, m.post(address, "", "/v1/sign-in/passkey", proof, new(any)))
	}, testneed.Patience, time.Second)
}

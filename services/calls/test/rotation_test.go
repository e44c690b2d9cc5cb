package test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/token"
)

func (m *cluster) pushSecret() string {
	if m.rotated.Load() {
		return "the secret of a new key"
	}
	return secret
}

func TestWebPushOutlastsAChangeOfTheAPIKey(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		key := m.b.WebPushKey()
		m.b.as("bob").subscribe("phone")
		time.Sleep(5 * time.Second)

		m.rotated.Store(true)
		rings := func(at *node) {
			alice := at.as("alice")
			c := alice.call("bob")
			require.Equal(t, "phone ring", m.nextPush())
			alice.act(c.ID, "cancel")
			require.Equal(t, "phone missed", m.nextPush())
			require.Equal(t, key, at.WebPushKey())
		}
		rings(m.c)

		m.c.stop()
		replaced := m.start("c", t.TempDir()) // it has never had the former secret
		time.Sleep(15 * time.Second)
		rings(replaced)
	})
}

func TestMetricsTellWhichKeysAreStillShown(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		send := func(key, secret string, issued time.Time, status int) {
			raw, err := token.Mint(key, secret, token.Claims{Identity: "alice"}, time.Hour, issued)
			require.NoError(t, err)
			alice := m.b.as("alice")
			alice.token = raw
			require.Equal(t, status, alice.do("GET", "/v1/users/me", "").status)
		}
		key, secret := keys().SignerFor("", "")
		now := time.Now()
		send(key, secret, now, http.StatusOK)
		send(key, secret, now.Add(-time.Minute), http.StatusOK)
		send(key, secret, now.Add(-2*time.Hour), http.StatusUnauthorized)
		send("removed", secret, now, http.StatusUnauthorized)
		send(key, "a former secret", now, http.StatusUnauthorized)

		families, err := m.b.metrics.Gather()
		require.NoError(t, err)
		got := map[string]float64{}
		for _, f := range families {
			for _, sample := range f.GetMetric() {
				got[strings.TrimPrefix(f.GetName(), "meridian_calls_")+" "+sample.GetLabel()[0].GetValue()] = sample.GetCounter().GetValue() + sample.GetGauge().GetValue()
			}
		}
		require.Subset(t, got, map[string]float64{
			"requests_total expired": 1, "requests_total unknown_key": 1, "requests_total invalid": 1,
			fmt.Sprint("key_needed_until_seconds ", key): float64(now.Add(time.Hour + token.Leeway).Unix()),
		})
	})
}

package storage

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/dialguard"
)

func TestBucketOfARequestIsGuardedAtEachConnection(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()
	check := func(listed ...netip.Prefix) error {
		store, err := OpenGuarded(Config{S3: S3Config{
			Endpoint: strings.Replace(server.URL, "127.0.0.1", "localhost", 1), Region: "eu", Bucket: "abc",
			AccessKey: "key", Secret: "secret", PathStyle: true,
		}}, dialguard.Policy{Private: true, Networks: listed})
		require.NoError(t, err)
		return store.Check(t.Context())
	}
	require.ErrorContains(t, check(), dialguard.ErrPrivate.Error())
	require.Zero(t, requests.Load())
	require.ErrorIs(t, check(netip.MustParsePrefix("127.0.0.1/32")), ErrCredentials)
}

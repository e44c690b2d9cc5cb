package certificate

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

type pair struct {
	cert, key []byte
	err       error
}

func newPair(t *testing.T, name string, life time.Duration) *pair {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(life)}
	if name != "" {
		template.DNSNames = []string{name}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	keyPEM, err := encodeKey(key)
	require.NoError(t, err)
	return &pair{cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), key: keyPEM}
}

func TestFilesAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var files atomic.Pointer[pair]
		files.Store(newPair(t, "one.example.org", time.Hour))
		reg := prometheus.NewRegistry()
		k, err := New(Config{Read: func() ([]byte, []byte, error) {
			p := files.Load()
			return p.cert, p.key, p.err
		}}, SharedChallenges(nil, testLog(t)), testLog(t), reg)
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = k.Run(ctx) }()
		serves := func(name string) {
			t.Helper()
			time.Sleep(fileInterval + time.Second)
			c, err := k.TLSConfig().GetCertificate(&tls.ClientHelloInfo{})
			require.NoError(t, err)
			require.Equal(t, []string{name}, c.Leaf.DNSNames)
			require.Empty(t, k.Problem())
		}
		serves("one.example.org")

		two := newPair(t, "two.example.org", time.Hour)
		for i, broken := range []*pair{
			{cert: two.cert, key: files.Load().key}, // only one file is written yet
			{cert: []byte("no certificate"), key: two.key},
			{err: errors.New("permission denied")},
			newPair(t, "old.example.org", -time.Minute),
			newPair(t, "", time.Hour),
		} {
			files.Store(broken)
			serves("one.example.org")
			serves("one.example.org")
			require.InDelta(t, i+1, testutil.ToFloat64(k.metrics.failures), 0, "one failure for each content")
			warning, _ := k.Warning(time.Now())
			require.Contains(t, warning, "renewal failed: ")
		}
		files.Store(two)
		serves("two.example.org")
		warning, _ := k.Warning(time.Now())
		require.Empty(t, warning)
		warning, urgent := k.Warning(time.Now().Add(45 * time.Minute))
		require.Contains(t, warning, "replace the files")
		require.False(t, urgent)
		warning, urgent = k.Warning(time.Now().Add(57 * time.Minute))
		require.NotEmpty(t, warning)
		require.True(t, urgent)
		n, err := testutil.GatherAndCount(reg, "meridian_client_certificate_expiry_timestamp_seconds")
		require.NoError(t, err)
		require.Equal(t, 1, n)

		time.Sleep(time.Hour)
		require.Contains(t, k.Problem(), "the certificate for clients expired at")
		cancel()
		synctest.Wait()
	})
}

func TestNewRefuses(t *testing.T) {
	c := SharedChallenges(nil, testLog(t))
	for text, cfg := range map[string]Config{
		"either files or ACME":  {},
		"do not match":          {Read: func() ([]byte, []byte, error) { return nil, nil, nil }},
		"domains":               {ACME: &ACME{}},
		"not a public hostname": {ACME: &ACME{Domains: []string{"10.0.0.1"}}},
		"https://":              {ACME: &ACME{Domains: []string{"a.org"}, Directory: "http://x"}},
		"email":                 {ACME: &ACME{Domains: []string{"a.org"}, Email: "me"}},
		"not one of http-01":    {ACME: &ACME{Domains: []string{"a.org"}, Challenge: "http-1"}},
	} {
		_, err := New(cfg, c, testLog(t), prometheus.NewRegistry())
		require.ErrorContains(t, err, text)
	}
}

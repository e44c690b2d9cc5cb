package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func keyOf(t testing.TB, ca *meshnet.CA) tls.Certificate {
	dir := t.TempDir()
	require.NoError(t, ca.Save(dir))
	return must(tls.LoadX509KeyPair(filepath.Join(dir, meshnet.CACertFile), filepath.Join(dir, meshnet.CAKeyFile)))
}

// certificateToken returns a token for one node of eu-west, as Terraform makes it, that names the CA ca and has the signature of signer.
func certificateToken(ca *meshnet.CA, signer tls.Certificate, change func(*x509.Certificate)) string {
	cert := &x509.Certificate{
		SerialNumber: must(rand.Int(rand.Reader, big.NewInt(1<<62))), Subject: pkix.Name{CommonName: "Meridian join token"},
		NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour),
		URIs: []*url.URL{must(url.Parse("meridian:join-token?region=eu-west&uses=1"))},
	}
	change(cert)
	return asToken(ca, must(x509.CreateCertificate(rand.Reader, cert, signer.Leaf, tokenKey.Public(), signer.PrivateKey)))
}

var tokenKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

func encodedKey(key ed25519.PrivateKey) string {
	return base64.StdEncoding.EncodeToString(must(x509.MarshalPKCS8PrivateKey(key)))
}

func asToken(ca *meshnet.CA, der []byte) string {
	root, _ := pem.Decode(ca.CertPEM())
	return "mjt2." + base64.StdEncoding.EncodeToString(der) + "." + base64.StdEncoding.EncodeToString(root.Bytes) + "." + encodedKey(tokenKey)
}

func unchanged(*x509.Certificate) {}

func TestCertificateAsToken(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		m.startTwo()
		cfg := m.config("c")
		cfg.TokenFile = m.file("token", certificateToken(m.ca, keyOf(t, m.ca), unchanged)+"\n")
		require.NoError(t, m.join(cfg))
		require.EqualValues(t, "eu-west", must(meshnet.LoadIdentity(cfg.CAFile, cfg.CertFile, cfg.KeyFile)).Region())

		other := m.config("d")
		other.TokenFile = cfg.TokenFile
		require.ErrorContains(t, m.join(other), "was used already")

		cfg.Node = "cc"
		require.ErrorContains(t, Obtain(t.Context(), cfg, slog.New(slog.DiscardHandler)), `node "c", but node.id is "cc"`)
	})
}

func TestOtherCertificatesAreNoTokens(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		m.startTwo()
		key := keyOf(t, m.ca)
		uri := func(text string) func(*x509.Certificate) {
			return func(c *x509.Certificate) { c.URIs[0] = must(url.Parse(text)) }
		}
		issuerPEM := must(must(m.ca.NewIssuer("issuer", time.Hour)).PEM())
		issuer := must(tls.X509KeyPair(issuerPEM, issuerPEM))
		nodePEM, _, err := m.ca.Issue("node", time.Hour)
		require.NoError(t, err)
		node, _ := pem.Decode(nodePEM)
		good := certificateToken(m.ca, key, unchanged)
		public := strings.TrimSuffix(good, encodedKey(tokenKey))
		_, otherKey, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		for name, tc := range map[string]struct{ token, says string }{
			"of a node":           {asToken(m.ca, node.Bytes), "for another purpose"},
			"of an issuer":        {asToken(m.ca, issuer.Leaf.Raw), "for another purpose"},
			"of the CA":           {asToken(m.ca, key.Leaf.Raw), "for another purpose"},
			"another URI":         {certificateToken(m.ca, key, uri("spiffe://example.org/a?region=eu-west&uses=1")), "for another purpose"},
			"signed by an issuer": {certificateToken(m.ca, issuer, unchanged), "not signed by this mesh's CA"},
			"signed by others":    {certificateToken(m.ca, keyOf(t, must(meshnet.NewCA("test mesh", time.Hour))), unchanged), "not signed by this mesh's CA"},
			"expired":             {certificateToken(m.ca, key, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Second) }), "has expired"},
			"another region":      {certificateToken(m.ca, key, uri("meridian:join-token?region=us-east&uses=1")), "--region eu-west"},
			"no uses":             {certificateToken(m.ca, key, uri("meridian:join-token?region=eu-west")), "1 to 1000 uses"},
			"without its key":     {public, "is damaged"},
			"with another key":    {public + encodedKey(otherKey), "lacks the Ed25519 key"},
			"cut short":           {good[:len(good)-8], "is damaged"},
		} {
			cfg := m.config("new")
			cfg.TokenFile = m.file("token", tc.token)
			require.ErrorContains(t, m.join(cfg), tc.says, name)
			require.NoFileExists(t, cfg.CertFile, name)
		}
	})
}

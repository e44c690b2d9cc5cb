package meshnet

import (
	"context"
	"crypto/x509"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func testIssuer(t testing.TB, ca *CA) *Issuer {
	t.Helper()
	i, err := ca.NewIssuer("test issuer", time.Hour)
	require.NoError(t, err)
	return i
}

// issuedIdentity returns the identity of a node certified by an issuer.
func issuedIdentity(t testing.TB, i *Issuer, id mesh.NodeID) *Identity {
	t.Helper()
	key, err := NewKey()
	require.NoError(t, err)
	csr, err := NewRequest(key)
	require.NoError(t, err)
	chain, err := i.Sign(id, "", csr, time.Hour)
	require.NoError(t, err)
	identity, err := NewIdentity(i.Roots(), chain, key)
	require.NoError(t, err)
	return identity
}

func TestIssuer(t *testing.T) {
	ca := testCA(t)
	made := testIssuer(t, ca)
	text, err := made.PEM()
	require.NoError(t, err)
	issuer, err := ParseIssuer(text)
	require.NoError(t, err)
	require.Equal(t, made.Fingerprint(), issuer.Fingerprint())
	require.Equal(t, mesh.NodeID("a"), issuedIdentity(t, issuer, "a").NodeID())

	_, err = ParseIssuer(ca.CertPEM())
	require.ErrorContains(t, err, "meridian ca issuer")
	_, err = ParseIssuer(text[:len(text)-40])
	require.Error(t, err)

	// An issuer can sign neither other issuers nor certificates for IP addresses.
	_, err = issuer.ca.NewIssuer("more", time.Hour)
	require.ErrorContains(t, err, "not issuers")
	cert, key := issueRaw(t, issuer.ca, func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(10, 0, 0, 1)} })
	_, err = NewIdentity(ca.CertPEM(), append(cert, issuer.ca.certPEM...), key)
	require.ErrorIs(t, err, ErrForeignCertificate)
	sub, subKey := issueRaw(t, issuer.ca, func(c *x509.Certificate) { c.IsCA, c.BasicConstraintsValid = true, true })
	signer, err := parseKey(subKey)
	require.NoError(t, err)
	below, err := newCA(sub, signer)
	require.NoError(t, err)
	cert, key = issueRaw(t, below, func(*x509.Certificate) {})
	_, err = NewIdentity(ca.CertPEM(), append(append(cert, sub...), issuer.ca.certPEM...), key)
	require.ErrorIs(t, err, ErrForeignCertificate)

	for name, csr := range map[string][]byte{"garbage": []byte("x"), "long": make([]byte, maxRequestBytes+1)} {
		_, err = issuer.Sign("a", "", csr, time.Hour)
		require.Error(t, err, name)
	}
}

func TestJoinConnection(t *testing.T) {
	ca := testCA(t)
	n := runNet(t, testConfig(), issuedIdentity(t, testIssuer(t, ca), "a"), func(n *Network) {
		n.HandleJoin(func(_ context.Context, from netip.AddrPort, s net.Conn) {
			b := make([]byte, 5)
			if _, err := io.ReadFull(s, b); err == nil && from.IsValid() {
				_, _ = s.Write(append([]byte("you said "), b...))
			}
		})
	})
	c, err := DialJoin(testCtx(t), n.LocalAddr(), ca.Fingerprint())
	require.NoError(t, err)
	require.Equal(t, mesh.NodeID("a"), c.Peer)
	require.NoError(t, c.Untimely)
	_, err = c.Write([]byte("hello"))
	require.NoError(t, err)
	b, err := io.ReadAll(c)
	require.NoError(t, err)
	require.Equal(t, "you said hello", string(b))
	require.NoError(t, c.Close())

	_, err = DialJoin(testCtx(t), n.LocalAddr(), testCA(t).Fingerprint())
	require.ErrorIs(t, err, ErrForeignCertificate)

	// Any other protocol requires a certificate, even when offered together with the join protocol.
	closed := testNet(t, ca, "b", nil)
	_, err = DialJoin(testCtx(t), closed.LocalAddr(), ca.Fingerprint())
	require.Error(t, err, "the node does not accept joining nodes")
}

func TestVerifyMemberTellsClockFromForgery(t *testing.T) {
	ca := testCA(t)
	id := issuedIdentity(t, testIssuer(t, ca), "a")
	chain, err := id.chain()
	require.NoError(t, err)
	chain = append(chain, ca.cert)
	for _, off := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
		peer, untimely, err := verifyMember(chain, ca.Fingerprint(), time.Now().Add(off))
		require.NoError(t, err)
		require.ErrorIs(t, untimely, ErrExpiredCertificate)
		require.Equal(t, mesh.NodeID("a"), peer)
	}
	foreign := testIdentity(t, testCA(t), "a")
	strange, err := foreign.chain()
	require.NoError(t, err)
	_, _, err = verifyMember(append(strange, ca.cert), ca.Fingerprint(), time.Now().Add(2*time.Hour))
	require.ErrorIs(t, err, ErrForeignCertificate)
}

func TestJoinLimiter(t *testing.T) {
	now := time.Unix(1000, 0)
	d := newJoinLimiter()
	a := netip.MustParseAddr("192.0.2.1")
	for range maxJoinsPerSource {
		require.Equal(t, joinServed, d.enter(a, now))
	}
	require.Equal(t, joinTooOften, d.enter(a, now), "too many at once")
	for range maxJoinsPerSource {
		d.leave(a)
	}
	for range joinBurst - maxJoinsPerSource {
		require.Equal(t, joinServed, d.enter(a, now))
		d.leave(a)
	}
	require.Equal(t, joinTooOften, d.enter(a, now))
	require.Equal(t, joinServed, d.enter(a, now.Add(joinInterval)))
	d.leave(a)

	// All IPv6 addresses of a machine count as one. All machines together share the total limit.
	six := netip.MustParseAddr("2001:db8::1")
	for i := range maxJoinsPerSource {
		b := six.As16()
		b[15] = byte(i)
		require.Equal(t, joinServed, d.enter(netip.AddrFrom16(b), now))
	}
	require.Equal(t, joinTooOften, d.enter(six, now))
	for i := range maxJoins - maxJoinsPerSource {
		require.Equal(t, joinServed, d.enter(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), now))
	}
	require.Equal(t, joinBusy, d.enter(netip.MustParseAddr("10.1.0.1"), now))
	for i := range maxJoins - maxJoinsPerSource {
		d.leave(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}))
	}
	for i := range 2 * maxJoinSources {
		b := netip.AddrFrom4([4]byte{11, 0, byte(i >> 8), byte(i)})
		if d.enter(b, now) == joinServed {
			d.leave(b)
		}
	}
	require.LessOrEqual(t, d.sources.Len(), maxJoinSources)
	require.Equal(t, joinServed, d.enter(netip.MustParseAddr("12.0.0.1"), now.Add(time.Minute)), "addresses that have their burst again are forgotten")
}

func TestSetIdentity(t *testing.T) {
	ca := testCA(t)
	issuer := testIssuer(t, ca)
	handle := func(n *Network) { n.Handle(ALPNMedia, func(c *Conn) { <-c.Done() }) }
	a := runNet(t, testConfig(), issuedIdentity(t, issuer, "a"), handle)
	b := runNet(t, testConfig(), testIdentity(t, ca, "b"), handle)
	dial := func(want mesh.NodeID, from, to *Network) (*Conn, error) {
		return from.Dial(testCtx(t), to.LocalAddr(), want, ALPNMedia)
	}
	before, err := dial("b", a, b)
	require.NoError(t, err)

	renewed := issuedIdentity(t, issuer, "a")
	require.NoError(t, a.SetIdentity(renewed))
	require.ErrorIs(t, a.SetIdentity(issuedIdentity(t, issuer, "c")), ErrWrongNode)
	require.NoError(t, before.Err(), "open connections continue")
	after, err := dial("a", b, a)
	require.NoError(t, err)
	require.Equal(t, renewed.cert.Leaf.SerialNumber, after.qc.ConnectionState().TLS.PeerCertificates[0].SerialNumber)

	// A revoked node is disconnected and rejected; a later certificate is accepted.
	require.NoError(t, b.SetIdentity(b.Identity().WithRevocations(&Revocations{
		Number: 1, Nodes: map[mesh.NodeID]int64{"a": time.Now().Unix()},
	})))
	for _, c := range []*Conn{before, after} {
		select {
		case <-c.Done():
		case <-time.After(patience):
			t.Fatal("connection still open")
		}
	}
	_, err = dial("a", b, a)
	require.ErrorIs(t, err, ErrRevoked)
	require.Positive(t, failures(b, dirOut, reasonRevoked))
	require.NoError(t, b.SetIdentity(b.Identity().WithRevocations(&Revocations{
		Number: 2, Issuers: map[string]int64{issuer.Fingerprint().String(): 1},
	})))
	_, err = dial("a", b, a)
	require.ErrorIs(t, err, ErrRevoked)
	require.ErrorIs(t, a.Identity().WithRevocations(b.Identity().Revocations()).Revoked(), ErrRevoked)
	require.NoError(t, b.SetIdentity(b.Identity().WithRevocations(&Revocations{Number: 3, Nodes: map[mesh.NodeID]int64{"a": 1}})))
	_, err = dial("a", b, a)
	require.NoError(t, err)
}

func TestStatement(t *testing.T) {
	type claims struct{ A string }
	ca := testCA(t)
	text, err := ca.SignStatement("x1", claims{"b"})
	require.NoError(t, err)
	id := testIdentity(t, ca, "a")
	var got claims
	require.NoError(t, id.VerifyStatement("x1", text, &got))
	require.Equal(t, "b", got.A)
	require.Error(t, id.VerifyStatement("x2", text, &got))
	require.ErrorIs(t, testIdentity(t, testCA(t), "a").VerifyStatement("x1", text, &got), ErrForeignStatement)
	require.Error(t, id.VerifyStatement("x1", text[:len(text)-9], &got))
	require.ErrorContains(t, ReadStatement("x1", text+".x", &got), "two dots")
}

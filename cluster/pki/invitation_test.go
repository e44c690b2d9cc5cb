package pki

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestIssuerInvitesAndSignsNothingElse(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		m.shared = func() (string, []byte) { return "the shared key", []byte("sealed") }
		a, b := m.startTwo()
		own := must(meshnet.ParseIssuer(must(os.ReadFile(a.cfg.IssuerFile))))
		enroll := func(by *meshnet.Issuer, at *member, name mesh.NodeID) (*Credentials, error) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			i := Invitation{Domain: "call.example.org", Seeds: []string{at.net.LocalAddr().String()}}
			invited := must(ParseInvitation("echo " + must(i.MintByIssuer(by, 1, time.Hour)) + " | sudo meridian join"))
			return invited.Enroll(ctx, must(invited.Visit(ctx)), name, "us-east")
		}
		former := must(m.ca.NewIssuer("replaced", time.Hour))
		for name, at := range map[mesh.NodeID]*member{"by-a": a, "by-an-edge": b} {
			got, err := enroll(own, at, name)
			require.NoError(t, err)
			require.Equal(t, "the shared key", got.SharedKey)
			require.Equal(t, name, must(meshnet.NewIdentity(got.CAs, got.Cert, got.Key)).NodeID())
			_, err = enroll(former, at, "other")
			require.ErrorContains(t, err, "does not accept the join line's signature")
		}

		cfg := m.config("c")
		cfg.TokenFile = m.file("token", must(mint(own, own.Root(), Token{Region: "eu-west", Uses: 1}, time.Hour)))
		require.ErrorContains(t, m.join(cfg), "not signed by this mesh's CA")
		list := must(own.SignStatement(revokedKind, meshnet.Revocations{Number: 1}))
		_, err := parseRevoked(a.net.Identity(), list)
		require.ErrorIs(t, err, meshnet.ErrForeignStatement)
	})
}

// Its service manager starts a revoked node again.
func TestRevokedNodeDoesNotCertifyItself(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, log := newTestMesh(t), slog.New(slog.DiscardHandler)
		m.startTwo()
		cfg := m.config("c")
		cfg.IssuerFile = m.file("issuer-c", string(must(must(m.ca.NewIssuer("of c", time.Hour)).PEM())))
		require.NoError(t, Obtain(t.Context(), cfg, log))
		revoke := func(what Revocation) {
			require.NoError(t, os.WriteFile(cfg.RevokedFile, []byte(must(Revoke(m.ca, "", what, time.Now()))), 0o600))
			time.Sleep(2 * time.Second)
		}

		revoke(Revocation{Issuer: must(cfg.readIssuer()).Fingerprint()})
		m.file("issuer-c", string(must(must(m.ca.NewIssuer("its successor", time.Hour)).PEM())))
		require.NoError(t, Obtain(t.Context(), cfg, log), "only its former issuer is revoked")

		revoke(Revocation{Node: "c"})
		require.ErrorIs(t, Obtain(t.Context(), cfg, log), meshnet.ErrRevoked)
		cfg.TokenFile = m.file("token-c", m.token("eu-west", 1, time.Hour))
		require.NoError(t, Obtain(t.Context(), cfg, log), "a later token admits it again")
	})
}

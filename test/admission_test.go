package test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
)

// Three machines form a mesh with one issuer and join tokens: no certificate or key is copied.
func TestMeshFromTokens(t *testing.T) {
	t.Parallel()
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(t, err)
	dir := t.TempDir()
	file := func(name, text string) string {
		name = filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	issuer, err := ca.NewIssuer("issuer", time.Hour)
	require.NoError(t, err)
	issuerPEM, err := issuer.PEM()
	require.NoError(t, err)
	machine := func(region mesh.Region) node.Config {
		cfg := testConfig(t, ca, dir, region, mesh.NodeID(region))
		require.NoError(t, os.Remove(cfg.Mesh.CertFile))
		require.NoError(t, os.Remove(cfg.Mesh.KeyFile))
		cfg.Mesh.CAFile = filepath.Join(cfg.DataDir, "ca.crt")
		cfg.Checks.Identity = 100 * time.Millisecond
		return cfg
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience(t))
	defer cancel()

	cfg := machine("us-east")
	cfg.Mesh.Bootstrap, cfg.Mesh.IssuerFile = true, file("issuer.pem", string(issuerPEM))
	require.NoError(t, pki.Obtain(ctx, cfg.PKI(), testLogger(t, "us-east")))
	var kept lockedBuffer
	cfg.Audit = &kept
	nodes := []*testNode{runNode(t, cfg)}
	seeds := []string{cfg.Mesh.Listen.String()}
	var used string
	out := make(chan error, 1) // error with which the revoked node ends
	for _, region := range []mesh.Region{"eu-west", "ap-south"} {
		cfg := machine(region)
		text, err := pki.MintToken(ca, region, 1, time.Hour)
		require.NoError(t, err)
		cfg.Mesh.Seeds, cfg.Mesh.JoinTokenFile = seeds, file("token-"+string(region), text)
		require.NoError(t, pki.Obtain(ctx, cfg.PKI(), testLogger(t, string(region))))
		if region == "eu-west" {
			nodes = append(nodes, runRevoked(t, cfg, out))
		} else {
			nodes = append(nodes, runNode(t, cfg))
		}
		seeds, used = []string{cfg.Mesh.Listen.String()}, cfg.Mesh.JoinTokenFile // the next node joins through a node without an issuer
		require.Eventually(t, func() bool {
			return len(nodes[len(nodes)-1].gossip.Members()) == len(nodes) && len(nodes[len(nodes)-1].NotReady()) == 0
		}, patience(t), 10*time.Millisecond, "%s is not ready", region)
	}

	// A token for one use works only once in the whole mesh.
	cfg = machine("ap-south")
	cfg.ID, cfg.Mesh.CertFile, cfg.Mesh.KeyFile = "ap-south-2", filepath.Join(dir, "second.crt"), filepath.Join(dir, "second.key")
	cfg.Mesh.Seeds, cfg.Mesh.JoinTokenFile = []string{nodes[1].cfg.Mesh.Listen.String()}, used
	require.ErrorContains(t, pki.Obtain(ctx, cfg.PKI(), testLogger(t, "second")), "was used already")

	// A revoked node loses its links and cannot rejoin with its certificate.
	list, err := pki.Revoke(ca, "", pki.Revocation{Token: "some other"}, time.Now())
	require.NoError(t, err)
	list, err = pki.Revoke(ca, list, pki.Revocation{Node: "eu-west"}, time.Now())
	require.NoError(t, err)
	require.NoError(t, pki.Tell(ctx, nodes[2].cfg.Mesh.Listen.String(), ca.Fingerprint(), list))
	for _, n := range []*testNode{nodes[0], nodes[2]} {
		require.Eventually(t, func() bool {
			_, there := n.gossip.Lookup("eu-west")
			return !there
		}, patience(t), 10*time.Millisecond, "%s still knows a revoked node", n.cfg.ID)
	}
	select {
	case err := <-out:
		require.ErrorIs(t, err, meshnet.ErrRevoked)
	case <-ctx.Done():
		t.Fatal("a revoked node goes on")
	}
	for _, line := range []string{
		`"actor":"token:`, `"action":"node.admit","object":"node/eu-west","change":"","outcome":"ok"`, `"change":"via=eu-west","outcome":"token_spent"`,
		`"action":"token.revoke","object":"token/some other"`, `"actor":"ca","identity":"","address":"","action":"node.revoke","object":"node/eu-west"`,
	} {
		require.Eventuallyf(t, func() bool { return strings.Contains(kept.String(), line) }, patience(t), 10*time.Millisecond,
			"the audit log of the node with the issuer lacks %s", line)
	}
	require.ErrorContains(t, pki.Obtain(ctx, nodes[1].cfg.PKI(), testLogger(t, "eu-west")), "the token is older")
}

// runRevoked runs a node that has to stop when it is revoked.
func runRevoked(t *testing.T, cfg node.Config, ended chan<- error) *testNode {
	t.Helper()
	n, err := node.New(cfg, testLogger(t, string(cfg.ID)), prometheus.NewRegistry())
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); ended <- n.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return newTestNode(n, cfg, cancel)
}

package pki

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const patience = 20 * time.Second // of virtual time

// testMesh is the state shared by the members of a mesh, which real nodes keep in gossip and Raft.
type testMesh struct {
	quorum func() error // is awaited before a use is counted; may be nil
	shared func() (string, []byte)

	t   testing.TB
	ca  *meshnet.CA
	dir string

	mu      sync.Mutex
	members []mesh.NodeInfo     // guarded by mu
	spent   map[string][]string // guarded by mu
}

func newTestMesh(t testing.TB) *testMesh {
	t.Helper()
	ca, err := meshnet.NewCA("test mesh", 24*time.Hour)
	require.NoError(t, err)
	if testbubble.Inside(t) {
		dialJoin = func(ctx context.Context, addr netip.AddrPort, ca meshnet.Fingerprint) (*meshnet.JoinConn, error) {
			return meshnet.DialJoinFrom(ctx, newSocket(t), addr, ca)
		}
		t.Cleanup(func() { dialJoin = meshnet.DialJoin })
	}
	return &testMesh{t: t, ca: ca, dir: t.TempDir(), spent: map[string][]string{}}
}

// newSocket returns a socket on a new machine of the test's network. Outside a bubble it returns nil, and package meshnet opens a real one.
func newSocket(t testing.TB) net.PacketConn {
	if !testbubble.Inside(t) {
		return nil
	}
	pc, err := testbubble.NewHost(t).ListenUDP(0)
	require.NoError(t, err)
	return pc
}

func (m *testMesh) list() []mesh.NodeInfo {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.members)
}

func (m *testMesh) spend(_ context.Context, u Use) error {
	if m.quorum != nil {
		if err := m.quorum(); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	by := m.spent[u.Token.ID]
	switch {
	case slices.Contains(by, u.Spender):
		return nil
	case len(by) >= u.Token.Uses:
		return ErrSpent
	}
	m.spent[u.Token.ID] = append(by, u.Spender)
	return nil
}

func (m *testMesh) file(name, text string) string {
	name = filepath.Join(m.dir, name)
	require.NoError(m.t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func (m *testMesh) config(id mesh.NodeID) Config {
	cfg := DefaultConfig()
	cfg.Node, cfg.Region, cfg.Interval = id, "eu-west", 50*time.Millisecond
	home := filepath.Join(m.dir, string(id))
	cfg.CAFile, cfg.CertFile, cfg.KeyFile = filepath.Join(home, "ca.crt"), filepath.Join(home, "node.crt"), filepath.Join(home, "node.key")
	cfg.RevokedFile = filepath.Join(home, "revoked")
	for _, other := range m.list() {
		cfg.Seeds = append(cfg.Seeds, other.MeshAddr.String())
	}
	return cfg
}

func (m *testMesh) issuerFile() string {
	issuer, err := m.ca.NewIssuer("test issuer", 12*time.Hour)
	require.NoError(m.t, err)
	text, err := issuer.PEM()
	require.NoError(m.t, err)
	return m.file("issuer.pem", string(text))
}

func (m *testMesh) token(region mesh.Region, uses int, ttl time.Duration) string {
	text, err := MintToken(m.ca, region, uses, ttl)
	require.NoError(m.t, err)
	return text
}

type member struct {
	*CertManager
	net *meshnet.Network
	err chan error // the result of Run
}

// manager creates the manager of a node after Obtain. The node's network does not run yet.
func (m *testMesh) manager(t testing.TB, cfg Config) *CertManager {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	id, err := meshnet.LoadIdentity(cfg.CAFile, cfg.CertFile, cfg.KeyFile)
	require.NoError(t, err)
	nc := meshnet.DefaultConfig()
	nc.Listen = netip.MustParseAddrPort("127.0.0.1:0")
	net, err := meshnet.New(nc, id, newSocket(t), log, prometheus.NewRegistry())
	require.NoError(t, err)
	net.SetResolver(func(id mesh.NodeID) (netip.AddrPort, bool) {
		for _, o := range m.list() {
			if o.ID == id {
				return o.MeshAddr, true
			}
		}
		return netip.AddrPort{}, false
	})
	services := meshnet.Services{Network: net}
	nodes := cluster.New(cluster.Deps{Net: services, Incarnation: cluster.NewIncarnation(), Members: m.list}, log)
	k, err := New(cfg, Deps{Net: net, Cluster: nodes, Members: m.list, Spend: m.spend, Shared: m.shared, Remembers: func(id mesh.NodeID) bool { return id == "dead" }}, log, prometheus.NewRegistry())
	require.NoError(t, err)
	return k
}

// start runs a member.
func (m *testMesh) start(cfg Config) *member {
	m.t.Helper()
	cm := m.manager(m.t, cfg)
	net := cm.deps.Net
	m.mu.Lock()
	m.members = append(m.members, mesh.NodeInfo{ID: cfg.Node, Region: cfg.Region, MeshAddr: net.LocalAddr(), Issuer: cfg.IssuerFile != ""})
	m.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	n := &member{CertManager: cm, net: net, err: make(chan error, 1)}
	var running sync.WaitGroup
	running.Go(func() { _ = net.Run(ctx) })
	running.Go(func() { _ = cm.deps.Cluster.Run(ctx) })
	running.Go(func() { n.err <- cm.Run(ctx) })
	m.t.Cleanup(func() { cancel(); running.Wait() })
	return n
}

// join makes a single attempt to join.
func (m *testMesh) join(cfg Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return cfg.join(ctx, slog.New(slog.DiscardHandler))
}

// startTwo starts a mesh with two nodes; only the first has an issuer.
func (m *testMesh) startTwo() (a, b *member) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	log := slog.New(slog.DiscardHandler)
	cfg := m.config("a")
	cfg.IssuerFile = m.issuerFile()
	require.NoError(m.t, Obtain(ctx, cfg, log))
	a = m.start(cfg)
	cfg = m.config("b")
	cfg.TokenFile = m.file("token-b", m.token("eu-west", 1, time.Hour)+"\n")
	require.NoError(m.t, Obtain(ctx, cfg, log))
	return a, m.start(cfg)
}

func TestJoinByTokenAlone(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		m.startTwo()
		cfg := m.config("c")
		cfg.Seeds = cfg.Seeds[1:] // b, which has no issuer, forwards the request
		cfg.TokenFile = m.file("token", m.token("eu-west", 1, time.Hour))
		require.NoError(t, m.join(cfg))
		id, err := meshnet.LoadIdentity(cfg.CAFile, cfg.CertFile, cfg.KeyFile)
		require.NoError(t, err)
		require.Equal(t, mesh.NodeID("c"), id.NodeID())
		info, err := os.Stat(cfg.KeyFile)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode().Perm())

		// A machine whose answer was lost asks again with the same key, which counts as the same use. Another machine counts
		// separately.
		require.NoError(t, m.join(cfg))
		other := m.config("d")
		other.TokenFile = cfg.TokenFile
		err = m.join(other)
		require.ErrorContains(t, err, "was used already")
		require.NotErrorIs(t, err, errTemporary)
		require.NoFileExists(t, other.CertFile)
	})
}

func TestJoinErrors(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		m.startTwo()
		foreign, err := meshnet.NewCA("other mesh", time.Hour)
		require.NoError(t, err)
		strange, err := MintToken(foreign, "eu-west", 1, time.Hour)
		require.NoError(t, err)
		expired, err := m.ca.SignStatement(tokenKind, Token{ID: "x", Region: "eu-west", Uses: 1, Expires: 1, CA: m.ca.Fingerprint().String()})
		require.NoError(t, err)
		forged, err := foreign.SignStatement(tokenKind, Token{ID: "x", Region: "eu-west", Uses: 1, Expires: 1 << 40, CA: m.ca.Fingerprint().String()})
		require.NoError(t, err)
		good := m.token("eu-west", 9, time.Hour)
		for name, tc := range map[string]struct {
			token  string
			change func(*Config)
			says   string
			later  bool
		}{
			"empty":        {"", nil, "is empty", false},
			"not a token":  {"hello", nil, "mjt1.", false},
			"long":         {strings.Repeat("x", 5000), nil, "at most 4096", false},
			"other region": {m.token("us-east", 1, time.Hour), nil, "--region eu-west", false},
			"expired":      {expired, nil, "has expired", false},
			"other mesh":   {strange, nil, "another mesh", false},
			"forged":       {forged, nil, "not signed by this mesh's CA", false},
			"name taken":   {good, func(c *Config) { c.Node = "b" }, "is alive in the mesh", true},
			"no answer":    {good, func(c *Config) { c.Seeds = []string{"127.0.0.1:9"} }, "UDP port 9 is open", true},
			"bad seed":     {good, func(c *Config) { c.Seeds = []string{"nowhere"} }, "is not host:port", false},
			"no seed":      {good, func(c *Config) { c.Seeds = nil }, "mesh.seeds", false},
		} {
			cfg := m.config("new")
			cfg.TokenFile = m.file("token", tc.token)
			if tc.change != nil {
				tc.change(&cfg)
			}
			err := m.join(cfg)
			require.ErrorContains(t, err, tc.says, name)
			require.Equal(t, tc.later, errors.Is(err, errTemporary), "%s: %v", name, err)
		}
	})
}

func TestJoinWithoutAnIssuerAnywhere(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		cfg := m.config("a")
		cert, key, err := m.ca.Issue("a", time.Hour)
		require.NoError(t, err)
		for name, data := range map[string][]byte{cfg.CAFile: m.ca.CertPEM(), cfg.CertFile: cert, cfg.KeyFile: key} {
			require.NoError(t, disk.Replace(name, data, 0o600))
		}
		m.start(cfg)
		cfg = m.config("new")
		cfg.TokenFile = m.file("token", m.token("eu-west", 1, time.Hour))
		err = m.join(cfg)
		require.ErrorContains(t, err, "no node with an issuer")
		require.ErrorIs(t, err, errTemporary)
		require.Empty(t, m.spent, "the token was not used up")
	})
}

// A member whose certificate is not valid by this machine's clock is asked for the time, but gets no token.
func TestJoinSendsNoTokenToExpiredMember(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		cfg := m.config("a")
		cfg.IssuerFile = m.issuerFile()
		cert, key, err := m.ca.Issue("a", 5*time.Second)
		require.NoError(t, err)
		for name, data := range map[string][]byte{cfg.CAFile: m.ca.CertPEM(), cfg.CertFile: cert, cfg.KeyFile: key} {
			require.NoError(t, disk.Replace(name, data, 0o600))
		}
		cfg.Interval = time.Hour // prevents renewal
		a := m.start(cfg)
		time.Sleep(time.Until(a.net.Identity().NotAfter().Add(time.Second)))
		cfg = m.config("new")
		cfg.TokenFile = m.file("token", m.token("eu-west", 1, time.Hour))
		err = m.join(cfg)
		require.ErrorContains(t, err, "the certificate of a, which answers at")
		require.ErrorIs(t, err, errTemporary)
		require.Empty(t, m.spent)

		hourAhead := &admissionpb.Answer{NowUnix: time.Now().Add(-time.Hour).Unix()}
		require.Regexp(t, `^(1h0m0s|59m59s|1h0m1s) ahead of that of the mesh$`, describeClock(clockError(hourAhead)))
	})
}

func TestRenewalAndRotation(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, b := m.startTwo()
		serial := func(n *member) string {
			pair, err := tls.LoadX509KeyPair(n.cfg.CertFile, n.cfg.KeyFile)
			require.NoError(t, err)
			return pair.Leaf.SerialNumber.String()
		}
		before := serial(b)
		require.NoError(t, b.renew(context.Background()))
		require.NotEqual(t, before, serial(b))
		require.Equal(t, b.currentFiles(), must(b.cfg.readIdentityFiles()))

		// Every node gets a CA bundle that begins with the new CA. After the issuers are replaced, all nodes renew their certificates
		// by themselves.
		next, err := meshnet.NewCA("next", 24*time.Hour)
		require.NoError(t, err)
		for _, n := range []*member{a, b} {
			require.NoError(t, disk.Replace(n.cfg.CAFile, append(append([]byte{}, next.CertPEM()...), m.ca.CertPEM()...), 0o644))
		}
		eventually(t, func() bool { return !a.net.Identity().UnderFirstCA() && !b.net.Identity().UnderFirstCA() }, "the bundle is reloaded")
		m.ca = next
		m.issuerFile()
		eventually(t, func() bool { return a.net.Identity().UnderFirstCA() && b.net.Identity().UnderFirstCA() }, "all nodes have a certificate of the new CA")
		for _, n := range []*member{a, b} {
			require.NoError(t, disk.Replace(n.cfg.CAFile, next.CertPEM(), 0o644))
		}
		eventually(t, func() bool { return bytes.Equal(a.net.Identity().CAs(), next.CertPEM()) }, "the old CA is removed")
		cfg := m.config("c")
		cfg.TokenFile = m.file("token", m.token("eu-west", 1, time.Hour))
		require.NoError(t, m.join(cfg))
	})
}

// The next certificate has the region of the one with which the member asks.
func TestRenewalBetweenMembers(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		_, b := m.startTwo()
		files := b.currentFiles()
		csr, err := meshnet.NewRequest([]byte(files.key))
		require.NoError(t, err)
		chain, err := b.nextCertificate(t.Context(), csr)
		require.NoError(t, err)
		id, err := meshnet.NewIdentity([]byte(files.ca), chain, []byte(files.key))
		require.NoError(t, err)
		require.EqualValues(t, "eu-west", id.Region())
	})
}

func TestRevocation(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, b := m.startTwo()
		conn, err := b.net.OpenService(context.Background(), "a", serviceName)
		require.NoError(t, err)
		defer func() { _ = conn.Close() }()

		list, err := Revoke(m.ca, "", Revocation{Node: "b"}, time.Now())
		require.NoError(t, err)
		list, err = Revoke(m.ca, list, Revocation{Token: "lost"}, time.Now())
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		foreign, err := meshnet.NewCA("other mesh", time.Hour)
		require.NoError(t, err)
		forged, err := Revoke(foreign, "", Revocation{Node: "a"}, time.Now())
		require.NoError(t, err)
		addr := a.net.LocalAddr().String()
		require.Error(t, Tell(ctx, addr, m.ca.Fingerprint(), forged))
		require.NoError(t, Tell(ctx, addr, m.ca.Fingerprint(), list))
		_, err = conn.Read(make([]byte, 1))
		require.Error(t, err, "its connections are closed")
		require.FileExists(t, a.cfg.RevokedFile, "the list is kept across restarts")
		require.Len(t, a.list().list.Nodes, 1)

		// After its old process has ended, the node can join again with a new token, but not with the revoked one.
		m.mu.Lock()
		m.members = m.members[:1]
		m.mu.Unlock()
		lost, err := m.ca.SignStatement(tokenKind, Token{ID: "lost", Region: "eu-west", Uses: 1, Expires: 1 << 40, CA: m.ca.Fingerprint().String()})
		require.NoError(t, err)
		cfg := b.cfg
		cfg.Seeds = []string{addr}
		cfg.TokenFile = m.file("token", lost)
		require.ErrorContains(t, m.join(cfg), "revoked")
		cfg.TokenFile = filepath.Join(m.dir, "token-b")
		require.ErrorContains(t, m.join(cfg), "the token is older", "the token it joined with")
		time.Sleep(time.Until(time.Unix(a.list().list.Nodes["b"]+1, 0))) // tokens, certificates and revocations have a resolution of one second
		cfg.TokenFile = m.file("token", m.token("eu-west", 1, time.Hour))
		require.NoError(t, m.join(cfg))
		id, err := meshnet.LoadIdentity(cfg.CAFile, cfg.CertFile, cfg.KeyFile)
		require.NoError(t, err)
		require.NoError(t, id.WithRevocations(a.list().list).Revoked())
	})
}

// Revoking the lost voters brings the quorum back, for which their own joins may be waiting.
func TestJoinThatWaitsForAQuorum(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, _ := m.startTwo()
		cfg := m.config("c")
		cfg.TokenFile = m.file("token", m.token("eu-west", 1, time.Hour))
		m.quorum = func() error { return context.DeadlineExceeded }
		require.ErrorContains(t, m.join(cfg), "meridian ca issue")

		list, err := Revoke(m.ca, "", Revocation{Node: "c"}, time.Now())
		require.NoError(t, err)
		m.quorum = func() error { return Tell(t.Context(), a.net.LocalAddr().String(), m.ca.Fingerprint(), list) }
		require.ErrorContains(t, m.join(cfg), "the token is older")
	})
}

// The list reaches a node that was not told directly, and the revoked node stops.
func TestConsultTellsATypoFromADeadNode(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, _ := m.startTwo()
		for id, want := range map[mesh.NodeID]bool{"": false, "b": false, "dead": false, "deaf": true} {
			_, unknown, err := Consult(t.Context(), a.net.LocalAddr().String(), m.ca, "", id)
			require.NoError(t, err)
			require.Equal(t, want, unknown, id)
		}
	})
}

func TestRevocationSpreads(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, b := m.startTwo()
		list, err := Revoke(m.ca, "", Revocation{Token: "x"}, time.Now())
		require.NoError(t, err)
		require.NoError(t, disk.Replace(a.cfg.RevokedFile, []byte(list), 0o600))
		eventually(t, func() bool { return b.list().number() > 0 }, "forwarded to the other member")
		list, err = Revoke(m.ca, list, Revocation{Node: "b"}, time.Now())
		require.NoError(t, err)
		require.NoError(t, disk.Replace(b.cfg.RevokedFile, []byte(list), 0o600))
		select {
		case err := <-b.err:
			require.ErrorIs(t, err, meshnet.ErrRevoked)
		case <-time.After(patience):
			t.Fatal("a revoked node keeps running")
		}
	})
}

// No member talks to a node that was revoked while it was down, so it learns that from a seed.
func TestNodeRevokedWhileDownStops(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, _ := m.startTwo()
		cfg := m.config("c")
		cfg.TokenFile = m.file("token", m.token("eu-west", 1, time.Hour))
		require.NoError(t, m.join(cfg))
		list, err := Revoke(m.ca, "", Revocation{Node: "c"}, time.Now())
		require.NoError(t, err)
		require.NoError(t, Tell(t.Context(), a.net.LocalAddr().String(), m.ca.Fingerprint(), list))

		alone := &testMesh{t: t, ca: m.ca, dir: m.dir}
		select {
		case err := <-alone.start(cfg).err:
			require.ErrorIs(t, err, meshnet.ErrRevoked)
		case <-time.After(patience):
			t.Fatal("a revoked node keeps running")
		}
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func eventually(t *testing.T, ok func() bool, what string) {
	t.Helper()
	require.Eventually(t, ok, patience, 10*time.Millisecond, what)
}

func TestCertificateKeepsTheRegionOfItsToken(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		_, b := m.startTwo()
		before := b.net.Identity()
		require.Equal(t, mesh.Region("eu-west"), before.Region())
		require.NoError(t, b.renew(t.Context()))
		require.NotSame(t, before, b.net.Identity())
		require.Equal(t, mesh.Region("eu-west"), b.net.Identity().Region())

		moved := m.config("b")
		moved.Region = "us-east"
		err := Obtain(t.Context(), moved, slog.New(slog.DiscardHandler))
		require.ErrorContains(t, err, `for the region "eu-west", but node.region is "us-east"`)
		require.ErrorContains(t, err, "meridian ca token")
	})
}

package certificate

import (
	"context"
	"crypto/ed25519"
	crand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// fleet runs managers that ask each other directly, and an authority whose certificates last six days, the shortest of Let's Encrypt.
type fleet struct {
	*testing.T
	dir     string
	running sync.Map // mesh.NodeID → *Manager
	orders  atomic.Int64
}

func (f *fleet) start(id mesh.NodeID) (_ *Manager, stop func()) {
	a := &ACME{Domains: []string{"call.example.org", "*.call.example.org"}, Challenge: DNS01, Dir: filepath.Join(f.dir, string(id))}
	mgr, err := New(Config{ACME: a}, nil, testLog(f.T), prometheus.NewRegistry())
	require.NoError(f, err)
	mgr.peers = &peers{id, strings.HasPrefix(string(id), "edge"), func() bool { return true }, func(_ context.Context, ephemeral bool, q *inquiry) (all []offer) {
		for name, other := range f.running.Range {
			if other := other.(*Manager); name != id && other.peers.ephemeral == ephemeral {
				all = append(all, other.offer(q))
			}
		}
		return all
	}}
	o := newOrders(mgr)
	o.client.HTTPClient.Transport = http.NewFileTransport(http.Dir(f.dir)) // no renewal information
	o.obtain = func(context.Context) (*tls.Certificate, error) {
		if time.Sleep(20 * time.Second); id == "node-0" {
			return nil, errors.New("this node does not reach the authority")
		}
		f.orders.Add(1)
		public, key, _ := ed25519.GenerateKey(nil)
		leaf := &x509.Certificate{DNSNames: a.Domains, NotBefore: time.Now(), NotAfter: time.Now().Add(160 * time.Hour)}
		der, _ := x509.CreateCertificate(crand.Reader, leaf, leaf, public, key)
		leaf, err := x509.ParseCertificate(der)
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
	}
	f.running.Store(id, mgr)
	ctx, cancel := context.WithCancel(f.Context())
	var wg sync.WaitGroup
	wg.Go(func() { o.run(ctx) })
	f.Cleanup(wg.Wait)
	synctest.Wait()
	return mgr, func() { f.running.Delete(id); cancel(); wg.Wait() }
}

// The planner's example scales between 5 and 43 machines each day. One fixed node is down each day.
func TestAMonthOfScalingOrdersFewCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, random := &fleet{T: t, dir: t.TempDir()}, rand.New(rand.NewPCG(1, 0))
		var nodes [5]func()
		for i := range nodes {
			_, nodes[i] = f.start(mesh.NodeID(fmt.Sprint("node-", i)))
		}
		time.Sleep(time.Minute)
		for day := range 31 {
			down := random.IntN(len(nodes))
			nodes[down]()
			var edges []func()
			for i := range 38 {
				edge, stop := f.start(mesh.NodeID(fmt.Sprint("edge-", day, "-", i)))
				require.Empty(t, edge.Problem(), "no time has passed since its start")
				edges = append(edges, stop)
				time.Sleep(24 * time.Hour / 38)
			}
			for _, mgr := range f.running.Range {
				require.Empty(t, mgr.(*Manager).Problem())
			}
			for _, stop := range edges {
				stop()
			}
			_, nodes[down] = f.start(mesh.NodeID(fmt.Sprint("node-", down)))
		}
		require.EqualValues(t, 7, f.orders.Load(), "one for each two thirds of a lifetime")
	})
}

func TestEdgesAmongEarlierNodesOrderOneCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{T: t, dir: t.TempDir()}
		b, _ := f.start("edge-b")
		a, _ := f.start("edge-a")
		time.Sleep(time.Minute)
		require.Empty(t, a.Problem()+b.Problem())
		require.EqualValues(t, 1, f.orders.Load())
	})
}

package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	product "github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
)

const meshPort, httpPort = 7946, 7880

// virtualWorld runs the product's nodes in a bubble.
type virtualWorld struct {
	*testnet.Host // the application's
	net           *testnet.Switch
	addrs         []netip.Addr
	t             *testing.T
	fixed         int
	dir           string
	ca            *meshnet.CA
	log           io.Writer
	freezing      chan struct{} // only one goroutine may call synctest.Wait
	nodes         sync.WaitGroup
}

func newVirtualWorld(t *testing.T, s Schedule, dir string, log io.Writer) *virtualWorld {
	ca, err := meshnet.NewCA("simulated mesh", 10000*time.Hour)
	require.NoError(t, err)
	require.NoError(t, ca.Save(dir))
	w := &virtualWorld{t: t, net: testbubble.Switch(t), fixed: s.Fixed, dir: dir, ca: ca, log: log, freezing: make(chan struct{}, 1)}
	require.NoError(t, w.net.SetDefault(pionnet.Link))
	for range 9 { // so that the address of n1 ends in 11
		w.Host = testbubble.NewHost(t)
	}
	for range s.Nodes() {
		w.addrs = append(w.addrs, testbubble.NewHost(t).Addr())
	}
	return w
}

func (w *virtualWorld) Addr(slot int) netip.AddrPort {
	return netip.AddrPortFrom(w.addrs[slot], httpPort)
}

func (w *virtualWorld) SetLink(from, to int, l testnet.Link) error {
	return w.net.Set(w.addrs[from], w.addrs[to], l)
}

func (w *virtualWorld) ListenTCP() (net.Listener, error)   { return w.Host.ListenTCP(0) }
func (w *virtualWorld) ListenUDP() (net.PacketConn, error) { return w.Host.ListenUDP(0) }

func (w *virtualWorld) Start(m Machine) (Process, error) {
	cfg, err := w.config(m)
	if err != nil {
		return nil, err
	}
	p := &virtualProcess{
		Host: cfg.Host.(*testnet.Host), world: w, dataDir: m.DataDir, storage: cfg.Media.Recording.Storage.Folder,
		done: make(chan struct{}),
	}
	log := slog.New(slog.DiscardHandler)
	if w.log != nil {
		p.level.Set(slog.LevelDebug)
		log = slog.New(slog.NewTextHandler(w.log, &slog.HandlerOptions{Level: &p.level})).With("at", m.ID)
	}
	n, err := product.New(cfg, log, prometheus.NewRegistry())
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	w.nodes.Go(func() {
		defer close(p.done)
		p.err = n.Run(ctx)
		p.Crash() // as the system closes the sockets of a process
	})
	return p, nil
}

// config has the product's defaults, with the timings of a mesh across regions.
func (w *virtualWorld) config(m Machine) (product.Config, error) {
	cfg := product.DefaultConfig()
	cfg.ID, cfg.Region, cfg.DataDir, cfg.DrainDeadline = m.ID, m.Region, m.DataDir, DrainDeadline
	cfg.Host = w.net.Host(w.addrs[m.Slot])
	cfg.Keys, cfg.HTTP.AdminToken, cfg.Projects.SealKey = token.Keys{Key: Secret}, Secret, Secret
	cfg.Auth.Passkeys.URL = "https://call.example.org"
	cfg.Mesh.Listen, cfg.HTTP.Listen = netip.AddrPortFrom(cfg.Host.Addr(), meshPort), w.Addr(m.Slot)
	cfg.Media.IncludeLoopback, cfg.Rooms.EmptyTimeout, cfg.Rooms.DepartureTimeout = true, EmptyTimeout, DepartureTimeout
	cfg.Webhooks = []product.Webhook{{URL: m.Webhook}}
	cfg.Checks.Identity, cfg.Checks.Health = 100*time.Hour, 100*time.Hour // They open real sockets, which stop virtual time.
	cfg.Mesh.Bootstrap, cfg.Ephemeral = m.Slot == 0, m.Autoscaled
	for slot, addr := range w.addrs[:w.fixed] {
		if m.Slot != 0 && slot != m.Slot {
			cfg.Mesh.Seeds = append(cfg.Mesh.Seeds, netip.AddrPortFrom(addr, meshPort).String())
		}
	}
	home := filepath.Join(w.dir, string(m.ID))
	if err := errors.Join(os.RemoveAll(home), os.Mkdir(home, 0o700)); err != nil {
		return cfg, err
	}
	cfg.Mesh.CAFile, cfg.Mesh.CertFile, cfg.Mesh.KeyFile = filepath.Join(w.dir, "ca.crt"), filepath.Join(home, "node.crt"), filepath.Join(home, "node.key")
	cfg.Media.Recording.Storage.Folder = filepath.Join(home, "recordings")
	cert, key, err := w.ca.Issue(m.ID, 5000*time.Hour)
	return cfg, errors.Join(err, os.WriteFile(cfg.Mesh.CertFile, cert, 0o600), os.WriteFile(cfg.Mesh.KeyFile, key, 0o600),
		os.Symlink(m.Recordings, cfg.Media.Recording.Storage.Folder))
}

// virtualProcess is a node in a bubble. Goroutines cannot be killed, so a killed node shuts down without its network, storage and log, and
// what it writes meanwhile is undone.
type virtualProcess struct {
	*testnet.Host
	world   *virtualWorld
	dataDir string
	storage string // link to the shared directory
	level   slog.LevelVar
	cancel  context.CancelFunc
	done    chan struct{}
	err     error
}

func (p *virtualProcess) Freeze(save func()) {
	p.world.freezing <- struct{}{}
	defer func() { <-p.world.freezing }()
	synctest.Wait()
	save()
}

func (p *virtualProcess) Kill() {
	var restore func()
	p.Freeze(func() {
		restore = snapshot(p.world.t, p.dataDir)
		p.level.Set(slog.LevelError + 1)
		os.Remove(p.storage)
		p.Crash()
	})
	time.Sleep(time.Millisecond) // A node whose sockets fail does not drain.
	p.cancel()
	<-p.done
	restore()
}

// snapshot returns a function that puts a directory back as it is now. Files keep their inodes, by which a node tells its own disk from a copy.
func snapshot(t *testing.T, dir string) (restore func()) {
	files := map[string][]byte{} // nil for a directory
	assert.NoError(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if files[name] = nil; err == nil && !d.IsDir() {
			files[name], err = os.ReadFile(name)
		}
		return err
	}))
	return func() {
		filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error {
			if _, kept := files[name]; !kept {
				assert.NoError(t, os.RemoveAll(name))
			}
			return nil
		})
		for name, data := range files {
			if data != nil {
				assert.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, data, 0o600)))
			}
		}
	}
}

func (p *virtualProcess) Terminate()            { p.cancel() }
func (p *virtualProcess) Done() <-chan struct{} { return p.done }
func (p *virtualProcess) Said() string          { return fmt.Sprint(p.err) }

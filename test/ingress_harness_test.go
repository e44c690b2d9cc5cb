package test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib"
	"github.com/bluenviron/gortmplib/pkg/codecs"
	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

const (
	ingressInactive   = livekit.IngressState_ENDPOINT_INACTIVE
	ingressPublishing = livekit.IngressState_ENDPOINT_PUBLISHING
	ingressError      = livekit.IngressState_ENDPOINT_ERROR
	ingressComplete   = livekit.IngressState_ENDPOINT_COMPLETE
)

// startRTMPMesh runs a mesh whose nodes take RTMP. change may be nil.
func startRTMPMesh(t *testing.T, change func(*node.Config), regions ...mesh.Region) []*testNode {
	t.Helper()
	return startProjectMesh(t, func(c *node.Config) {
		c.Ingress.RTMP = netip.AddrPortFrom(c.HTTP.Listen.Addr(), freePort(t))
		c.Ingress.Networks = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} // the machines of the network in memory
		if change != nil {
			change(c)
		}
	}, regions...)
}

func (a application) ingressClient(n *testNode) *lksdk.IngressClient {
	return lksdk.NewIngressClient(n.http(), a.key, a.secret)
}

// newStreamKey creates an RTMP ingress for the identity "encoder". It never starts ffmpeg, which would stop a virtual clock.
func (a application) newStreamKey(t *testing.T, n *testNode, room string) *livekit.IngressInfo {
	t.Helper()
	info, err := a.ingressClient(n).CreateIngress(t.Context(), &livekit.CreateIngressRequest{RoomName: room, ParticipantIdentity: "encoder", EnableTranscoding: new(false)})
	require.NoError(t, err)
	return info
}

// awaitIngress waits until a node shows a status with an error that contains a text.
func (a application) awaitIngress(t *testing.T, n *testNode, id string, status livekit.IngressState_Status, cause string) (state *livekit.IngressState) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		list, err := a.ingressClient(n).ListIngress(t.Context(), &livekit.ListIngressRequest{IngressId: id})
		require.NoError(c, err)
		state = list.Items[0].State
		require.Equal(c, status, state.Status, state.Error)
		require.Contains(c, state.Error, cause)
	}, patience(t), 50*time.Millisecond, "at node %s", n.cfg.ID)
	return state
}

// ingressEvents returns the webhooks about ingresses once they are the wanted ones, such as "started ended".
func (l *roomEventLog) ingressEvents(t *testing.T, want string) (events []*livekit.WebhookEvent) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		l.mu.Lock()
		defer l.mu.Unlock()
		events = slices.DeleteFunc(slices.Clone(l.events), func(e *livekit.WebhookEvent) bool { return e.IngressInfo == nil })
		var names []string
		for _, e := range events {
			names = append(names, strings.TrimPrefix(e.Event, "ingress_"))
		}
		assert.Equal(c, want, strings.Join(names, " "))
	}, patience(t), 50*time.Millisecond)
	return events
}

// rtmpSender sends H.264 of 160x90 with 10 keyframes a second. Only its headers are valid.
type rtmpSender struct {
	frameBytes atomic.Int32
	ahead      atomic.Int64  // the time.Duration that it adds to its timestamps
	wider      atomic.Bool   // It sends 192x90.
	stalled    atomic.Bool   // It sends nothing, and keeps its connection.
	ended      chan struct{} // closed when the other side has hung up
	close      func()
}

func sendRTMP(t *testing.T, conn gortmplib.Conn, socket net.Conn) *rtmpSender {
	s := &rtmpSender{ended: make(chan struct{}), close: func() { _ = socket.Close() }}
	s.frameBytes.Store(500)
	sps, pps := []byte{0x67, 0x42, 0xc0, 0x0b, 0xda, 0x0a, 0x37, 0xe4, 0x40}, []byte{0x68, 0xce, 0x0f, 0xc8}
	track := &gortmplib.Track{Codec: &codecs.H264{SPS: sps, PPS: pps}}
	w := &gortmplib.Writer{Conn: conn, Tracks: []*gortmplib.Track{track}}
	var wg sync.WaitGroup
	wg.Go(func() {
		defer close(s.ended)
		for b := make([]byte, 4096); ; {
			if _, err := socket.Read(b); err != nil {
				return
			}
		}
	})
	wg.Go(func() {
		for at, err := time.Duration(0), w.Initialize(); err == nil; at += 100 * time.Millisecond {
			units := [][]byte{append([]byte{0x65}, slices.Repeat([]byte{0x88}, int(s.frameBytes.Load()))...)}
			if s.wider.Load() {
				units = [][]byte{slices.Concat(sps[:5], []byte{0x0c}, sps[6:]), pps, units[0]}
			}
			if stamp := at + time.Duration(s.ahead.Load()); !s.stalled.Load() {
				err = w.WriteH264(track, stamp, stamp, units)
			}
			select {
			case <-s.ended:
				return
			case <-time.After(100 * time.Millisecond):
			}
		}
	})
	t.Cleanup(func() { s.close(); wg.Wait() })
	return s
}

// tryRTMP connects an encoder to a node, from a machine of its own if the test is in virtual time.
func tryRTMP(t *testing.T, n *testNode, key string) (*rtmpSender, error) {
	dial := new(net.Dialer).DialContext
	if testbubble.Inside(t) {
		dial = testbubble.NewHost(t).DialContext
	}
	return tryRTMPFrom(t, dial, "rtmp://"+n.cfg.Ingress.RTMP.String()+"/live/"+key, nil)
}

func tryRTMPFrom(t *testing.T, dial func(context.Context, string, string) (net.Conn, error), to string, secure *tls.Config) (*rtmpSender, error) {
	u, err := url.Parse(to)
	require.NoError(t, err)
	client := &gortmplib.Client{URL: u, Publish: true, DialContext: dial, TLSConfig: secure}
	if err := client.Initialize(t.Context()); err != nil {
		return nil, err
	}
	return sendRTMP(t, client, client.NetConn()), nil
}

func pushRTMP(t *testing.T, n *testNode, key string) *rtmpSender {
	t.Helper()
	s, err := tryRTMP(t, n, key)
	require.NoError(t, err)
	return s
}

func requireRefusedKey(t *testing.T, n *testNode, key, cause string) {
	t.Helper()
	_, err := tryRTMP(t, n, key)
	require.ErrorContains(t, err, cause, "at node %s", n.cfg.ID)
}

func (s *rtmpSender) connected() bool {
	select {
	case <-s.ended:
		return false
	default:
		return true
	}
}

func (s *rtmpSender) awaitEnd(t *testing.T, within time.Duration) {
	t.Helper()
	require.Eventually(t, func() bool { return !s.connected() }, within, 10*time.Millisecond, "the encoder is still connected")
}

// rtmpCamera is a live source in virtual time.
type rtmpCamera struct {
	url string
	off atomic.Bool

	mu       sync.Mutex
	attempts int
	senders  []*rtmpSender
}

func newRTMPCamera(t *testing.T) *rtmpCamera {
	host := testbubble.NewHost(t)
	l, err := host.ListenTCP(1935)
	require.NoError(t, err)
	c := &rtmpCamera{url: fmt.Sprintf("rtmp://%s/live/camera-password", host.Addr())}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			socket, err := l.Accept()
			if err != nil {
				return
			}
			conn := &gortmplib.ServerConn{RW: socket}
			serves := !c.off.Load() && conn.Initialize() == nil && conn.AcceptConn() == nil
			c.mu.Lock()
			if c.attempts++; serves {
				c.senders = append(c.senders, sendRTMP(t, conn, socket))
			} else {
				_ = socket.Close()
			}
			c.mu.Unlock()
		}
	})
	t.Cleanup(func() { _ = l.Close(); wg.Wait() })
	return c
}

// switchOff ends the camera's connections, and refuses new ones.
func (c *rtmpCamera) switchOff() {
	c.off.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.senders {
		s.close()
	}
}

func (c *rtmpCamera) connections() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.attempts
}

// nodeWithIngress returns the one node that has a session.
func nodeWithIngress(t *testing.T, nodes ...*testNode) *testNode {
	t.Helper()
	with := slices.DeleteFunc(slices.Clone(nodes), func(n *testNode) bool {
		return sumMetric(t, n.asOperator(t, http.MethodGet, "/metrics", ""), "meridian_ingress_sessions") == 0
	})
	require.Len(t, with, 1)
	return with[0]
}

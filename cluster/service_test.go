package cluster_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// requestsOf returns a value of the metric.
func requestsOf(t *testing.T, n *clustertest.Node, service, direction, outcome string) float64 {
	t.Helper()
	families, err := n.Metrics.Gather()
	require.NoError(t, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if l := m.GetLabel(); f.GetName() == "meridian_cluster_requests_total" && l[0].GetValue() == direction && l[1].GetValue() == outcome && l[2].GetValue() == service {
				return m.GetCounter().GetValue()
			}
		}
	}
	t.Fatalf("no series for %s %s %s", service, direction, outcome)
	return 0
}

// rawRequests returns the bytes of a connection with requests that have these messages and no deadline. A request without a message stays open.
func rawRequests(path string, count int, messages ...string) []byte {
	out := bytes.NewBufferString(http2.ClientPreface)
	f := http2.NewFramer(out, nil)
	_ = f.WriteSettings()
	var headers bytes.Buffer
	e := hpack.NewEncoder(&headers)
	for i := range count {
		id := uint32(2*i + 1)
		headers.Reset()
		for _, h := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", path}, {":authority", "node"}, {"content-type", "application/grpc"}} {
			_ = e.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]})
		}
		_ = f.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: headers.Bytes(), EndHeaders: true})
		for j, m := range messages {
			_ = f.WriteData(id, j == len(messages)-1, append([]byte{0, 0, 0, 0, byte(len(m))}, m...))
		}
	}
	return out.Bytes()
}

func sendRaw(t *testing.T, from *clustertest.Node, to mesh.NodeID, service string, b []byte) {
	t.Helper()
	s, err := from.Net.OpenService(t.Context(), to, "rpc."+service)
	require.NoError(t, err)
	_, err = s.Write(b)
	require.NoError(t, err)
	time.Sleep(time.Second)
}

func TestRequestThatIsNeverSentEnds(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		_, a, b, _ := echoMesh(t)
		sendRaw(t, a.Node, "b", "test", rawRequests("/test/echo", 4))
		_, err := a.echo.Call(t.Context(), "b", &text{})
		require.ErrorIs(t, err, cluster.ErrLimit)
		time.Sleep(20 * time.Second)
		_, err = a.echo.Call(t.Context(), "b", &text{})
		require.NoError(t, err)
		require.EqualValues(t, 4, requestsOf(t, b.Node, "test", "in", "timeout"))
		require.EqualValues(t, 1, requestsOf(t, a.Node, "test", "out", "limit"))
		require.EqualValues(t, 1, requestsOf(t, a.Node, "test", "out", "ok"))
	})
}

func TestRequestHasOneMessage(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		_, a, b, _ := echoMesh(t)
		sendRaw(t, a.Node, "b", "test", rawRequests("/test/echo", 1, "{}", "{}"))
		require.EqualValues(t, 1, requestsOf(t, b.Node, "test", "in", "invalid"))
	})
}

// Each answer is larger than the window that the peer never opens.
func TestUnreadAnswersAreBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		a, b := m.Add("a"), m.Add("b")
		var answers atomic.Int32
		cluster.NewMethod(b.Service("test", cluster.Limits{RequestBytes: 10, AnswerBytes: 1 << 20, Parallel: 4}), "large", time.Second,
			func(context.Context, mesh.NodeID, *[]byte) (*[]byte, error) {
				answers.Add(1)
				return new(make([]byte, 100_000)), nil
			})
		a.Start()
		b.Start()
		s, err := a.Net.OpenService(t.Context(), "b", "rpc.test")
		require.NoError(t, err)
		for chunk := range slices.Chunk(rawRequests("/test/large", 200, "?"), 20) {
			_, err = s.Write(chunk)
			require.NoError(t, err)
			time.Sleep(time.Millisecond)
		}
		require.EqualValues(t, 2*4+16, answers.Load())
	})
}

func TestRestartedNodeGetsTheFirstRequest(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, b, _ := echoMesh(t)
		_, err := a.echo.Call(t.Context(), "b", &text{})
		require.NoError(t, err)
		time.Sleep(200 * time.Millisecond)
		b.Kill()
		startEcho(m, "b")
		_, err = a.echo.Call(t.Context(), "b", &text{})
		require.NoError(t, err)
	})
}

func TestRequestAfterTheConnectionHasDied(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m, a, b, _ := echoMesh(t)
		_, err := a.echo.Call(t.Context(), "b", &text{})
		require.NoError(t, err)
		a.Cut(b.Node)
		time.Sleep(20 * time.Second)
		m.Switch.Heal()
		_, err = a.echo.Call(t.Context(), "b", &text{})
		require.NoError(t, err)
	})
}

func TestFaultsOfHandlers(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		start := func(id mesh.NodeID) *cluster.Method[text, []byte] {
			n := m.Add(id)
			defer n.Start()
			return cluster.NewMethod(n.Service("test", cluster.Limits{RequestBytes: 100, AnswerBytes: 100, Parallel: 1}), "do", time.Second,
				func(_ context.Context, _ mesh.NodeID, q *text) (*[]byte, error) {
					switch q.Text {
					case "panic":
						panic("a secret")
					case "long":
						return nil, errors.New(strings.Repeat("ü", 100_000))
					}
					return nil, nil
				})
		}
		do, _ := start("a"), start("b")
		m.Add("without").Start()
		_, err := do.Call(t.Context(), "b", &text{"panic"})
		require.ErrorContains(t, err, "internal error")
		require.NotContains(t, err.Error(), "secret")
		_, err = do.Call(t.Context(), "b", &text{"long"})
		require.EqualError(t, err, "node b: "+strings.Repeat("ü", 1000))
		for _, id := range []mesh.NodeID{"a", "b"} {
			answer, err := do.Call(t.Context(), id, &text{})
			require.NoError(t, err)
			require.Empty(t, *answer)
		}
		_, err = do.Call(t.Context(), "without", &text{})
		require.ErrorIs(t, err, cluster.ErrUnknown)
	})
}

func TestMessagesArriveAsWithEncodingJSON(t *testing.T) {
	type inner struct{ N int }
	type hidden struct{ _ int }
	type message struct {
		inner
		Hidden     hidden
		Wait       time.Duration
		At, Never  time.Time
		Zero       time.Time `json:",omitzero"`
		Bytes      []byte
		Array      [2]byte
		Nil, Empty []string
		Omitted    map[string]int `json:",omitempty"`
		False      *bool          `json:",omitempty"`
		ByNumber   map[uint64]string
		Large      uint64
		Quoted     int64 `json:",string"`
		Raw        json.RawMessage
		Addr       netip.AddrPort
		Text       string
		Any        any
	}
	sent := &message{
		inner: inner{1}, Wait: time.Second, At: time.Unix(1e9, 5).UTC(), Bytes: []byte{0, 255}, Array: [2]byte{1, 2}, Empty: []string{}, False: new(false),
		ByNumber: map[uint64]string{7: "x"}, Large: 1<<64 - 1, Quoted: 9, Raw: json.RawMessage(`{"a":1,"a":2}`), Addr: netip.MustParseAddrPort("[::1]:1"),
		Text: "<\xff\u2028>", Any: map[string]any{"n": 1},
	}
	b, err := json.Marshal(sent)
	require.NoError(t, err)
	var want message
	require.NoError(t, json.Unmarshal(b, &want))
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		var echo *cluster.Method[message, message]
		for _, id := range []mesh.NodeID{"b", "a"} {
			n := m.Add(id)
			echo = cluster.NewMethod(n.Service("test", cluster.Limits{RequestBytes: 1000, AnswerBytes: 1000, Parallel: 1}), "echo", time.Second,
				func(_ context.Context, _ mesh.NodeID, q *message) (*message, error) { return q, nil })
			n.Start()
		}
		got, err := echo.Call(t.Context(), "b", sent)
		require.NoError(t, err)
		require.Equal(t, &want, got)
	})
}

// connected returns both ends of a stream of bytes from node a to node b.
func connected(t *testing.T) (here, there net.Conn, b *clustertest.Node) {
	m := clustertest.New(t)
	m.Delay(oneWay)
	accepted := make(chan net.Conn, 1)
	var conns *cluster.ConnMethod
	a, b := m.Add("a"), m.Add("b")
	for _, n := range []*clustertest.Node{b, a} {
		s := n.Service("test", cluster.Limits{RequestBytes: cluster.ChunkBytes, AnswerBytes: cluster.ChunkBytes, Parallel: 1, WindowBytes: 64 << 10})
		conns = cluster.NewConnMethod(s, "bytes", func(_ mesh.NodeID, c net.Conn) { accepted <- c })
		n.Start()
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	here, err := conns.Dial(ctx, "b")
	require.NoError(t, err)
	return here, <-accepted, b
}

func TestConnHasDeadlinesAndBackPressure(t *testing.T) {
	for _, dialler := range []bool{true, false} {
		testbubble.Run(t, func(t *testing.T) {
			writer, reader, _ := connected(t)
			if !dialler {
				writer, reader = reader, writer
			}
			require.NoError(t, writer.SetDeadline(time.Now().Add(5*time.Second)))
			_, err := writer.Read(make([]byte, 1))
			require.ErrorIs(t, err, os.ErrDeadlineExceeded)

			require.NoError(t, writer.SetDeadline(time.Now().Add(5*time.Second)))
			data := bytes.Repeat([]byte("0123456"), 200_000)
			n, err := writer.Write(data)
			require.ErrorIs(t, err, os.ErrDeadlineExceeded)
			require.Less(t, n, 256<<10)

			require.NoError(t, writer.SetDeadline(time.Time{}))
			go func() {
				_, _ = writer.Write(data[n:])
				_ = writer.Close()
			}()
			got, err := io.ReadAll(reader)
			require.NoError(t, err)
			require.True(t, bytes.Equal(data, got), "all that was written before Close arrives")
			require.NoError(t, reader.Close())
		})
	}
}

// A handover depends on this, and the nodes may never have used its service.
func TestFirstConnTakesOneRoundTrip(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		m.Delay(oneWay)
		var conns *cluster.ConnMethod
		a, b := m.Add("a"), m.Add("b")
		for _, n := range []*clustertest.Node{b, a} {
			s := n.Service("test", cluster.Limits{RequestBytes: cluster.ChunkBytes, AnswerBytes: cluster.ChunkBytes, Parallel: 1})
			conns = cluster.NewConnMethod(s, "bytes", func(_ mesh.NodeID, c net.Conn) {
				_, _ = io.CopyN(c, c, 100)
				_ = c.Close()
			})
			n.Start()
		}
		_, err := a.Net.OpenService(t.Context(), "b", "other") // The nodes have a QUIC connection.
		require.NoError(t, err)
		time.Sleep(time.Second)

		began := time.Now()
		c, err := conns.Dial(t.Context(), "b")
		require.NoError(t, err)
		defer c.Close()
		_, err = c.Write(make([]byte, 100))
		require.NoError(t, err)
		_, err = io.ReadFull(c, make([]byte, 100))
		require.NoError(t, err)
		require.InDelta(t, 2*oneWay, time.Since(began), float64(oneWay/4))
	})
}

func TestConnFailsWithItsNode(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		here, _, b := connected(t)
		b.Kill()
		_, err := here.Read(make([]byte, 1))
		require.ErrorIs(t, err, cluster.ErrDown)
	})
}

func TestClosedConnEndsAlthoughThePeerIgnoresIt(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		here, _, b := connected(t)
		require.NoError(t, here.Close())
		time.Sleep(11 * time.Second)
		require.EqualValues(t, 1, requestsOf(t, b, "test", "in", "ok"))
	})
}

func noMembers() []mesh.NodeInfo { return nil }

// handlers is a network that only accepts.
type handlers map[string]func(mesh.NodeID, io.ReadWriteCloser)

func (handlers) NodeID() mesh.NodeID { return "a" }

func (h handlers) HandleService(name string, f func(mesh.NodeID, io.ReadWriteCloser)) { h[name] = f }

func (handlers) OpenService(context.Context, mesh.NodeID, string) (io.ReadWriteCloser, error) {
	return nil, net.ErrClosed
}

// FuzzService sends arbitrary bytes to a service. No request outlasts its timeout, and the cluster stops although the peer keeps its stream open.
func FuzzService(f *testing.F) {
	f.Add(rawRequests("/test/echo", 2, `{"Text":"a"}`), true)
	f.Add(rawRequests("/test/echo", 30), false)
	f.Add(rawRequests("/test/echo", 1, "{", "}"), true)
	f.Add(rawRequests("/test/none", 1, "{}"), true)
	f.Add([]byte(http2.ClientPreface[:9]), false)
	f.Add([]byte("GET / HTTP/1.1\r\nHost: a-node\r\n\r\n"), true)
	f.Fuzz(func(t *testing.T, in []byte, reads bool) {
		synctest.Test(t, func(t *testing.T) {
			network := handlers{}
			var log bytes.Buffer
			c := cluster.New(cluster.Deps{Net: network, Members: noMembers}, slog.New(slog.NewTextHandler(&log, nil)))
			var serving atomic.Int32
			cluster.NewMethod(c.Service("test", cluster.Limits{RequestBytes: 100, AnswerBytes: 100, Parallel: 2}), "echo", time.Second,
				func(ctx context.Context, _ mesh.NodeID, q *text) (*text, error) {
					if serving.Add(1) > 2 {
						t.Error("too many requests at once")
					}
					defer serving.Add(-1)
					<-ctx.Done()
					return q, nil
				})
			ctx, stop := context.WithCancel(t.Context())
			stopped := make(chan error)
			go func() { stopped <- c.Run(ctx) }()
			here, there := net.Pipe()
			network["rpc.test"]("b", there)
			go func() { _, _ = here.Write(in) }()
			if reads {
				go func() { _, _ = io.Copy(io.Discard, here) }()
			}
			time.Sleep(time.Duration(2+len(in)/9) * time.Second) // Each frame may begin a request, which may wait for the one before.
			require.Zero(t, serving.Load())
			stop()
			require.NoError(t, <-stopped)
			require.NotContains(t, log.String(), "panic")
			time.Sleep(2 * time.Second)
		})
	})
}

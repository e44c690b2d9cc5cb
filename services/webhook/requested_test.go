package webhook

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The event survives a restart of its node, and that node's loss.
func TestRequestedReceiverGetsItsEvent(t *testing.T) {
	for _, then := range []string{"restart", "loss"} {
		t.Run(then, func(t *testing.T) {
			testbubble.Run(t, func(t *testing.T) {
				h := newHooks(t)
				a := h.start("a", t.TempDir())
				if then == "loss" {
					defer h.start("b", t.TempDir()).stop()
				}
				h.app.set(func() { h.app.down = true })
				a.AddFor(Receiver{"https://other.example.org/hooks", "app"}, 0, Event{ID: "EV_1", Room: "EG_1", Epoch: 1, Body: []byte(`{"room":"EG_1","n":1}`)})
				time.Sleep(3 * time.Second)
				require.Equal(t, []int{0, 1}, []int{a.Status()[0].Waiting, a.Status()[1].Waiting}, "the configured receiver does not get it")
				dir := a.kill()
				h.app.set(func() { h.app.down = false })
				if then == "restart" {
					defer h.start("a", dir).stop()
				}
				time.Sleep(time.Minute)
				require.Equal(t, []int{1}, h.app.all("EG_1"))
			})
		})
	}
}

// Nothing is connected to here: the check reads the URL.
func TestRequestedReceiversAreChecked(t *testing.T) {
	w, _ := newAlone(t, nil, Receiver{"http://10.1.1.1:3000/hooks", "app"})
	w.cfg.Networks = []netip.Prefix{netip.MustParsePrefix("10.2.0.0/16")}
	for url, problem := range map[string]string{
		"https://app.example.org/x": "", "https://203.0.113.7/x": "", "http://10.2.3.4/x": "", "http://10.1.1.1:3000/other": "",
		"http://10.1.1.1:3001/": "not public", "http://localhost/": "not public", "http://[::1]/": "not public", "http://[fe80::1%25eth0]/": "not public",
		"http://[::ffff:192.168.0.1]/": "not public", "http://[64:ff9b::a00:1]/": "not public", "http://100.64.0.1/": "not public", "http://0.0.0.0/": "not public",
		"ftp://app.example.org/": "web server", "https://me:pw@app.example.org/": "user name", "https://h/" + strings.Repeat("x", maxURLBytes): "longer",
	} {
		if err := w.CheckRequestedBy(mesh.DefaultProject, Receiver{url, "app"}); problem == "" {
			require.NoError(t, err, url)
		} else {
			require.ErrorContains(t, err, problem, url)
		}
	}
	require.ErrorContains(t, w.CheckRequestedBy(mesh.DefaultProject, Receiver{"https://app.example.org/x", "old"}),
		"signing_key")
}

// A name may lead anywhere, so the address is checked again at the connection.
func TestRequestedReceiverIsReachedOnlyInAllowedNetworks(t *testing.T) {
	var requests atomic.Int32
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/mine" && checkSignature(r, []byte(`{}`), time.Now()) == nil {
			requests.Add(1)
		}
	}))
	defer app.Close()
	for _, allowed := range []bool{false, true} {
		w, _ := newAlone(t, nil)
		if allowed {
			at := netip.MustParseAddrPort(app.Listener.Addr().String()).Addr()
			w.cfg.Networks = []netip.Prefix{netip.PrefixFrom(at, at.BitLen())}
		}
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { _ = w.Run(ctx) })
		w.AddFor(Receiver{app.URL + "/mine", "app"}, 0, Event{ID: "EV_1", Room: "EG_1", Body: []byte(`{}`)})
		require.Eventually(t, func() bool {
			s := w.Status()
			return allowed && len(s) == 0 || !allowed && strings.Contains(s[0].Problem, "recording.webhook_networks")
		}, testneed.Patience, 10*time.Millisecond)
		cancel()
		wg.Wait()
		require.Equal(t, allowed, requests.Load() == 1)
	}
}

func TestEraseCountsWaitingEventsAndRemovesDeliveredOnes(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		h := newHooks(t)
		a := h.start("a", t.TempDir())
		defer a.stop()
		h.app.set(func() { h.app.down = true })
		for _, body := range []string{`{"p":{"identity":"ada"}}`, `{"files":["x/ada-microphone.ogg"]}`, `{"ada":"canada"}`} {
			a.Add(Event{ID: body, Room: "r", Body: []byte(body)})
		}
		time.Sleep(time.Second)
		waiting, err := a.EraseIn(t.Context(), mesh.DefaultProject, "ada")
		require.NoError(t, err)
		require.Equal(t, 2, waiting)

		h.app.set(func() { h.app.down = false })
		time.Sleep(time.Minute)
		require.Len(t, h.app.all(""), 3, "no event is lost")
		text, err := os.ReadFile(filepath.Join(a.dir, journalName))
		require.NoError(t, err)
		require.NotContains(t, string(text), "ada", "the erasure need not be repeated")
	})
}

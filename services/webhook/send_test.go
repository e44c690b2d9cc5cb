package webhook

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/webhookpb"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
)

func newAlone(t testing.TB, own func(netip.AddrPort) bool, receivers ...Receiver) (*Webhooks, *prometheus.Registry) {
	cfg := DefaultConfig()
	cfg.Dir, cfg.Receivers = t.TempDir(), receivers
	reg := prometheus.NewRegistry()
	w, err := New(cfg, Deps{
		Cluster: clustertest.Alone("a"), Joined: func() bool { return true },
		Signer: func(key string) (string, string) { return key, map[string]string{"app": secret}[key] }, Own: own,
	}, slog.New(slog.DiscardHandler), reg)
	require.NoError(t, err)
	return w, reg
}

// What cannot be a receiver is refused by name and counted. The node itself is not even connected to, and a redirect is not followed.
func TestRefusedReceivers(t *testing.T) {
	var unexpected atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { unexpected.Add(1) }))
	defer node.Close()
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, node.URL+"/target?token=x", http.StatusTemporaryRedirect)
		case "/proxy": // leads to a node
			w.WriteHeader(http.StatusMisdirectedRequest)
		case "/broken":
			w.WriteHeader(http.StatusTeapot)
		}
	}))
	defer app.Close()
	own := netip.MustParseAddrPort(strings.TrimPrefix(node.URL, "http://"))
	w, _ := newAlone(t, func(to netip.AddrPort) bool { return to == own })
	for _, tc := range []struct{ url, key, result, problem string }{
		{app.URL + "/hooks", "app", resultTaken, ""},
		{app.URL + "/moved", "app", resultRedirected, `redirects to "` + node.URL + `/target"`},
		{app.URL + "/proxy", "app", resultSelf, "a node of the mesh"},
		{app.URL + "/broken", "app", resultRefused, "418"},
		{app.URL + "/hooks", "old", resultUnsigned, `"old"`},
		{node.URL + "/hooks", "app", resultSelf, "a node of the mesh"},
	} {
		result, err := w.send(t.Context(), w.client, "", Receiver{tc.url, tc.key}, []byte(`{}`))
		require.Equal(t, tc.result, result, tc.url)
		if tc.problem == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, tc.problem)
			require.NotContains(t, err.Error(), "token=x")
		}
	}
	require.Zero(t, unexpected.Load())
}

func TestReceiverURLs(t *testing.T) {
	for url, problem := range map[string]string{
		"https://app.example.org/hooks": "", "http://127.0.0.1:3000": "", "": "missing", "app.example.org/hooks": "write it as", "ftp://x/": "write it as",
		"https://": "write it as", "https://joe:pw@x/": "leave it out", "https://x/\x01?pw": "cannot be read",
	} {
		err := Receiver{URL: url}.Check()
		if problem == "" {
			require.NoError(t, err, url)
			continue
		}
		require.ErrorContains(t, err, problem, "%q", url)
		require.NotContains(t, err.Error(), "pw")
	}
}

// Events survive a disk that is full for a while, and damaged lines cost only themselves.
func TestJournal(t *testing.T) {
	dir := t.TempDir()
	open := func() (*journal, []string, int) {
		var keys []string
		j, damaged, err := openJournal(dir, func(r record, _ place) { keys = append(keys, r.Event.Key) })
		require.NoError(t, err)
		return j, keys, damaged
	}
	write := func(j *journal, key string) (place, error) {
		places, err := j.append([]record{{Event: &storedEvent{Key: key, Body: []byte(`{"a":1}`)}}})
		if err != nil {
			return place{}, err
		}
		return places[0], nil
	}
	j, _, _ := open()
	first, err := write(j, "one")
	require.NoError(t, err)
	file := j.file
	j.file = nil // every write fails
	_, err = write(j, "two")
	require.Error(t, err)
	j.file = file
	_, err = write(j, "two")
	require.NoError(t, err)
	_, err = write(j, "three")
	require.NoError(t, err)
	e, err := j.read(func() place { return first })
	require.NoError(t, err)
	require.Equal(t, "one", e.Key)
	_, err = j.file.WriteAt([]byte("x"), first.offset+20)
	require.NoError(t, err)
	j.close()

	j, keys, damaged := open()
	require.Equal(t, []string{"two", "three"}, keys)
	require.Equal(t, 1, damaged)
	_, err = j.file.WriteAt([]byte(`{"format":"meridian-webhooks","version":9,"c`), 0)
	require.NoError(t, err)
	j.close()
	j, keys, _ = open()
	require.Empty(t, keys, "a later release wrote the file, which was set aside")
	require.FileExists(t, j.name+".version-9")
	j.close()
}

// Whatever another node sends, this one answers, and keeps to its limits.
func FuzzAnswer(f *testing.F) {
	w, _ := newAlone(f, nil, Receiver{hookURL, "app"})
	w.cfg.MaxEvents = 100
	add := func(x *pb.Exchange) {
		var b strings.Builder
		require.NoError(f, meshnet.WriteMessage(&b, x))
		f.Add([]byte(b.String()))
	}
	event := &pb.Event{Key: "b-1", Url: hookURL, At: &pb.Room{Name: "red", Epoch: 1, Number: 1}, Body: []byte("{}"), Created: time.Now().UnixNano()}
	add(&pb.Exchange{Keep: []*pb.Event{event}})
	add(&pb.Exchange{Claim: []*pb.Room{{Name: "red", Epoch: 2}}, Took: []string{"b-1"}})
	add(&pb.Exchange{Ask: []string{"b-1", "", "-"}, Delivered: []string{"b-1"}})
	f.Fuzz(func(t *testing.T, b []byte) {
		x := new(pb.Exchange)
		if meshnet.ReadMessage(strings.NewReader(string(b)), maxMessageBytes, x) != nil {
			return
		}
		w.answer("b", x)
		s := w.Status()[0]
		require.LessOrEqual(t, s.Waiting+s.Copies, 100)
		w.mu.Lock()
		defer w.mu.Unlock()
		require.Equal(t, s.Waiting+s.Copies, len(w.events))
	})
}

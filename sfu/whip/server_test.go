package whip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// fakeGuest is a guest, and its participant, whose token is its identity.
type fakeGuest struct {
	identity mesh.Identity
	addr     netip.Addr
	client   Client
	offers   []string
	heard    []string // candidates
}

func (g *fakeGuest) Who() (mesh.RoomName, mesh.Identity, netip.Addr) {
	return "stage", g.identity, g.addr
}
func (g *fakeGuest) Elsewhere(context.Context) http.Handler { return nil }
func (*fakeGuest) ID() mesh.ParticipantID                   { return "PA_fake" }

func (g *fakeGuest) ICEServers() []ICEServer {
	return []ICEServer{{URLs: []string{"turn:a.example"}, Username: "u", Credential: `p"`}}
}

func (g *fakeGuest) Join(_ context.Context, _ []Media, c Client) (Participant, error) {
	g.client = c
	return g, nil
}

func (g *fakeGuest) Offer(sdp string) {
	g.offers = append(g.offers, sdp)
	if strings.Contains(sdp, "s=bad") {
		g.client.Refused(errors.New("no"))
		return
	}
	g.client.Answered("v=0\r\na=group:BUNDLE 0 1\r\nm=audio 9 X 0\r\na=mid:0\r\na=ice-ufrag:node\r\na=candidate:1\r\nm=video 9 X 0\r\na=mid:1\r\n")
}
func (g *fakeGuest) Candidate(json string) { g.heard = append(g.heard, json) }
func (g *fakeGuest) Leave()                { g.client.Ended() }

// fixture is a server whose guests are known by their identity.
type fixture struct {
	*Server
	guests map[string]*fakeGuest
	reg    *prometheus.Registry
}

const offerOfTest = "v=0\r\nm=audio 9 X 0\r\na=ice-ufrag:first\r\na=ice-pwd:secret\r\na=sendrecv\r\na=candidate:9\r\n"

func newFixture() *fixture {
	f := &fixture{guests: map[string]*fakeGuest{}, reg: prometheus.NewRegistry()}
	f.Server = New("n1", Deps{
		Admit: func(r *http.Request, _ Role) (Guest, error) {
			who := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
			if who == "" || who == "expired" {
				return nil, &Refusal{http.StatusUnauthorized, "unauthorized", "no token", ""}
			}
			if f.guests[who] == nil {
				f.guests[who] = &fakeGuest{identity: mesh.Identity(who), addr: netip.MustParseAddr("2001:db8::1")}
			}
			return f.guests[who], nil
		},
		ReadOffer: func(sdp string) (out []Media, err error) {
			if !strings.HasPrefix(sdp, "v=0") {
				return nil, errors.New("not SDP")
			}
			for line := range strings.Lines(sdp) {
				kind, isAudio := mesh.Video, strings.HasPrefix(line, "m=audio")
				if isAudio {
					kind = mesh.Audio
				}
				if strings.HasPrefix(line, "m=") {
					out = append(out, Media{Kind: kind, Codec: "x"})
				}
				if d := strings.TrimSpace(line); strings.HasSuffix(d, "only") || strings.HasSuffix(d, "sendrecv") {
					out[len(out)-1].Direction = strings.TrimPrefix(d, "a=")
				}
				if strings.HasPrefix(line, "a=unknown") {
					out[len(out)-1].Codec = ""
				}
			}
			return out, nil
		},
		Forward: func(context.Context, mesh.NodeID) http.Handler { return nil },
	}, slog.New(slog.DiscardHandler), f.reg)
	return f
}

func (f *fixture) do(method, path, who, contentType, body string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	if who != "" {
		r.Header.Set("Authorization", "Bearer "+who)
	}
	r.Header.Set("Content-Type", contentType)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	f.ServeHTTP(w, r)
	return w
}

// RFC 9725 §4: creation, candidates, an ICE restart and the end of a session.
func TestSession(t *testing.T) {
	f := newFixture()
	w := f.do("POST", "/whip/v1", "alice", "application/sdp; charset=utf-8", offerOfTest)
	require.Equal(t, http.StatusCreated, w.Code, w.Body.String())
	require.Equal(t, "application/sdp", w.Header().Get("Content-Type"))
	require.Equal(t, `<turn:a.example>; rel="ice-server"; username="u"; credential="p\""; credential-type="password"`, w.Header().Get("Link"))
	at, etag := w.Header().Get("Location"), w.Header().Get("ETag")
	require.Regexp(t, "^/whip/v1/[A-Z2-7]{26}-n1$", at)
	alice := f.guests["alice"]
	require.Contains(t, alice.offers[0], "a=sendonly\r\n")
	require.Equal(t, http.StatusNoContent, f.do("GET", at, "", "", "").Code)

	more := "m=audio 9 X 0\r\na=ice-ufrag:first\r\na=ice-pwd:secret\r\na=candidate:2 x\r\n"
	require.Equal(t, http.StatusNoContent, f.do("PATCH", at, "alice", typeFragment, more, "If-Match", etag).Code)
	require.Equal(t, []string{`{"candidate":"candidate:2 x"}`}, alice.heard)
	w = f.do("PATCH", at, "alice", typeFragment, "a=ice-ufrag:second\r\na=ice-pwd:other\r\n", "If-Match", `"*"`)
	require.Equal(t, http.StatusOK, w.Code)
	require.Equal(t, "a=group:BUNDLE 0 1\r\nm=audio 9 X 0\r\na=mid:0\r\na=ice-ufrag:node\r\na=candidate:1\r\n", w.Body.String())
	require.Contains(t, alice.offers[1], "a=ice-ufrag:second\r\na=ice-pwd:other\r\na=sendonly\r\n")
	require.NotContains(t, alice.offers[1], "candidate")

	for name, tc := range map[string]struct {
		who, contentType, body, match string
		status                        int
	}{
		"of the first ICE session": {"alice", typeFragment, more, etag, http.StatusPreconditionFailed},
		"no ETag":                  {"alice", typeFragment, more, "", http.StatusPreconditionRequired},
		"a whole description":      {"alice", typeSDP, more, "*", http.StatusUnsupportedMediaType},
		"not SDP":                  {"alice", typeFragment, "{}", "*", http.StatusBadRequest},
		"no password":              {"alice", typeFragment, "a=ice-ufrag:x", "*", http.StatusBadRequest},
		"too large":                {"alice", typeFragment, strings.Repeat("a=candidate:x\n", 5000), "*", http.StatusRequestEntityTooLarge},
		"somebody else":            {"bob", typeFragment, more, "*", http.StatusForbidden},
		"nobody":                   {"", typeFragment, more, "*", http.StatusUnauthorized},
	} {
		w := f.do("PATCH", at, tc.who, tc.contentType, tc.body, "If-Match", tc.match)
		require.Equal(t, tc.status, w.Code, "%s: %s", name, w.Body)
		require.Contains(t, w.Body.String(), `"hint":`)
	}
	require.Equal(t, http.StatusNotFound, f.do("DELETE", strings.Replace(at, "whip", "whep", 1), "alice", "", "").Code)
	require.Equal(t, http.StatusOK, f.do("DELETE", at, "alice", "", "").Code)
	require.Equal(t, http.StatusNotFound, f.do("DELETE", at, "alice", "", "").Code)
	require.Empty(t, f.sessions)
	require.Zero(t, f.connecting)
	require.InDelta(t, 1, testutil.ToFloat64(f.metrics.requests.WithLabelValues("whip", "forbidden")), 0)
}

func TestKeyInThePathOrWithoutAScheme(t *testing.T) {
	f := newFixture()
	w := f.do("POST", "/whip/v1/alice", "", typeSDP, offerOfTest)
	require.Equal(t, http.StatusCreated, w.Code, w.Body.String())
	at := w.Header().Get("Location")
	require.Regexp(t, "^/whip/v1/alice/[A-Z2-7]{26}-n1$", at)
	short := strings.Replace(at, "alice/", "", 1)
	require.Equal(t, http.StatusNoContent, f.do("PATCH", at, "", typeFragment, "a=candidate:2 x\r\n", "If-Match", "*").Code)
	require.Equal(t, http.StatusMethodNotAllowed, f.do("POST", short, "alice", typeSDP, offerOfTest).Code, "a session is no key")
	require.Equal(t, http.StatusUnauthorized, f.do("DELETE", short, "", "", "").Code)
	require.Equal(t, http.StatusForbidden, f.do("DELETE", strings.Replace(at, "alice", "bob", 1), "", "", "").Code)
	require.Equal(t, http.StatusOK, f.do("DELETE", at, "", "", "").Code)

	w = f.do("POST", "/whip/v1", "", typeSDP, offerOfTest, "Authorization", "carol")
	require.Equal(t, http.StatusCreated, w.Code, w.Body.String())
	require.Equal(t, http.StatusOK, f.do("DELETE", w.Header().Get("Location"), "carol", "", "").Code)
	require.Equal(t, http.StatusNotFound, f.do("POST", "/whep/v1/alice", "", typeSDP, offerOfTest).Code, "a key does not let anybody watch")
}

func TestRefusedOffers(t *testing.T) {
	f := newFixture()
	line := "m=audio 9 X 0\r\na=sendonly\r\n"
	for name, tc := range map[string]struct {
		path, who, contentType, body string
		status                       int
	}{
		"nobody":             {"/whip/v1", "", typeSDP, "v=0\r\n" + line, http.StatusUnauthorized},
		"a misspelling":      {"/whep/v1?particpant=b", "a", typeSDP, "v=0\r\nm=audio 9 X 0\r\na=recvonly\r\n", http.StatusBadRequest},
		"nothing":            {"/whip/v1", "a", typeSDP, "", http.StatusBadRequest},
		"JSON":               {"/whip/v1", "a", "application/json", "{}", http.StatusUnsupportedMediaType},
		"no SDP":             {"/whip/v1", "a", typeSDP, "hello", http.StatusBadRequest},
		"10 MB":              {"/whip/v1", "a", typeSDP, strings.Repeat("a", 10<<20), http.StatusRequestEntityTooLarge},
		"no media":           {"/whip/v1", "a", typeSDP, "v=0\r\n", http.StatusUnprocessableEntity},
		"a viewer's offer":   {"/whip/v1", "a", typeSDP, "v=0\r\nm=audio 9 X 0\r\na=recvonly\r\n", http.StatusUnprocessableEntity},
		"a publisher's":      {"/whep/v1", "a", typeSDP, "v=0\r\n" + line, http.StatusUnprocessableEntity},
		"two microphones":    {"/whip/v1", "a", typeSDP, "v=0\r\n" + line + line, http.StatusUnprocessableEntity},
		"an unknown codec":   {"/whip/v1", "a", typeSDP, "v=0\r\n" + line + "a=unknown\r\n", http.StatusUnprocessableEntity},
		"not to be answered": {"/whip/v1", "a", typeSDP, "v=0\r\ns=bad\r\n" + line, http.StatusUnprocessableEntity},
	} {
		w := f.do("POST", tc.path, tc.who, tc.contentType, tc.body)
		require.Equal(t, tc.status, w.Code, "%s: %s", name, w.Body)
		require.Contains(t, w.Body.String(), `"error":`)
	}
	require.Empty(t, f.sessions)
	require.Equal(t, http.StatusMethodNotAllowed, f.do("PUT", "/whip/v1", "a", "", "").Code)
	w := f.do("OPTIONS", "/whep/v1", "", "", "")
	require.Equal(t, http.StatusOK, w.Code)
	require.Equal(t, []string{"application/sdp", "*"}, []string{w.Header().Get("Accept-Post"), w.Header().Get("Access-Control-Allow-Origin")})
	require.Equal(t, "application/sdp", f.do("HEAD", "/whep/v1", "", "", "").Header().Get("Content-Type"))
}

// Sessions that never connect are bounded for each client, and end by themselves.
func TestConnectingSessionsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		for i := range maxConnectingPerClient + 1 {
			w := f.do("POST", "/whip/v1", "client"+string(rune('A'+i)), typeSDP, offerOfTest)
			if i < maxConnectingPerClient {
				require.Equal(t, http.StatusCreated, w.Code)
				continue
			}
			require.Equal(t, http.StatusTooManyRequests, w.Code)
			require.Equal(t, retryAfter, w.Header().Get("Retry-After"))
		}
		f.guests["clientA"].client.Connected()
		time.Sleep(connectTimeout + time.Second)
		synctest.Wait()
		require.Len(t, f.sessions, 1, "the one that connected")
		require.Empty(t, f.perClient)
	})
}

func TestConnectingSessionsOfANodeAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		offer := func(i int) *httptest.ResponseRecorder {
			who := fmt.Sprint("client", i)
			f.guests[who] = &fakeGuest{identity: mesh.Identity(who), addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})}
			return f.do("POST", "/whip/v1", who, typeSDP, offerOfTest)
		}
		for i := range maxConnecting {
			require.Equal(t, http.StatusCreated, offer(i).Code)
		}
		w := offer(maxConnecting)
		require.Equal(t, http.StatusServiceUnavailable, w.Code)
		require.Contains(t, w.Body.String(), "too many sessions are still connecting")
		f.guests["client0"].client.Connected()
		require.Equal(t, http.StatusCreated, offer(maxConnecting).Code, "after one has connected")
		time.Sleep(connectTimeout + time.Second)
		require.Equal(t, http.StatusCreated, offer(maxConnecting+1).Code, "after the others have ended")
	})
}

func FuzzFragment(f *testing.F) {
	f.Add("a=ice-ufrag:x\r\na=ice-pwd:y\r\na=candidate:1 1 udp 1 192.0.2.1 9 typ host\r\n")
	f.Add("m=audio")
	f.Fuzz(func(t *testing.T, text string) {
		fragment, err := parseFragment(text)
		if err != nil {
			return
		}
		offer := fragment.restart(offerOfTest)
		if fragment.ufrag != "" && attribute(offer, "ice-ufrag") != strings.TrimRight(fragment.ufrag, "\r") || strings.Count(offer, "\r\n") != strings.Count(offerOfTest, "\r\n")-1 {
			t.Fatalf("%q", offer)
		}
	})
}

package certificate

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/meshpb/challengepb"
)

func message(domain, token string) *challengepb.Challenge {
	return &challengepb.Challenge{Version: 1, Domain: domain, Token: token, KeyAuthorization: token + ".thumb"}
}

func TestChallengesOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := SharedChallenges(nil, testLog(t))
		require.NoError(t, c.accept(message("call.example.org", "a")))
		require.NoError(t, c.accept(message("call.example.org", "b")))
		require.Len(t, c.TXT("call.example.org"), 2, "two nodes have challenges for the same name")
		require.Empty(t, c.TXT("example.org"))
		rec := httptest.NewRecorder()
		c.ServeHTTP(rec, httptest.NewRequest(http.MethodGet, Path+"b", nil))
		require.Equal(t, "b.thumb", rec.Body.String())
		_, err := c.tlsALPNCertificate("CALL.example.org")
		require.NoError(t, err)
		_, err = c.tlsALPNCertificate("example.org")
		require.ErrorContains(t, err, "no challenge")

		time.Sleep(challengeTTL)
		require.Empty(t, c.TXT("call.example.org"))
		for i := range 2 * maxChallenges {
			require.NoError(t, c.accept(message("call.example.org", fmt.Sprint(i))))
		}
		require.Len(t, c.TXT("call.example.org"), maxChallenges)
	})
}

func TestInvalidChallenges(t *testing.T) {
	c := SharedChallenges(nil, testLog(t))
	for _, m := range []*challengepb.Challenge{
		{},
		message("", "a"),
		message("call", "a"),
		message("call.example.org", ""),
		message("call.example.org", "a/../b"),
		message("call.example.org", strings.Repeat("a", maxTokenBytes+1)),
		{Version: 1, Domain: "call.example.org", Token: "a", KeyAuthorization: "b.thumb"},
		{Version: 1, Domain: "call.example.org", Token: "a", KeyAuthorization: "a.\r\n"},
	} {
		require.Error(t, c.accept(m), "%v", m)
	}
	require.Empty(t, c.table.challenges)
}

// FuzzChallenge sends arbitrary messages to a node: each challenge that it accepts gets a response by HTTP and DNS.
func FuzzChallenge(f *testing.F) {
	for _, m := range []*challengepb.Challenge{message("call.example.org", "token"), {Version: 2}, message("x", "")} {
		b, err := proto.Marshal(m)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var m challengepb.Challenge
		c := SharedChallenges(nil, testLog(t))
		if proto.Unmarshal(b, &m) != nil || c.accept(&m) != nil {
			return
		}
		require.Len(t, c.TXT(m.Domain), 1)
		rec := httptest.NewRecorder()
		c.ServeHTTP(rec, &http.Request{URL: &url.URL{Path: Path + m.Token}})
		require.Equal(t, m.KeyAuthorization, rec.Body.String())
	})
}

func TestRedirect(t *testing.T) {
	c := SharedChallenges(nil, testLog(t))
	require.NoError(t, c.accept(message("call.example.org", "a")))
	for _, tc := range []struct {
		method, target, port string
		code                 int
		location             string
	}{
		{http.MethodGet, "http://call.example.org/", "443", 301, "https://call.example.org/"},
		{http.MethodGet, "http://call.example.org:80/a?b=c", "443", 301, "https://call.example.org/a?b=c"},
		{http.MethodHead, "http://call.example.org/x", "8443", 301, "https://call.example.org:8443/x"},
		{http.MethodPost, "http://call.example.org/v1/edge", "443", 400, ""},
		{http.MethodGet, "http://call.example.org" + Path + "a", "443", 200, ""},
		{http.MethodGet, "http://call.example.org" + Path + "b", "443", 404, ""},
	} {
		rec := httptest.NewRecorder()
		Redirect(c, tc.port).ServeHTTP(rec, httptest.NewRequest(tc.method, tc.target, nil))
		require.Equal(t, tc.code, rec.Code, tc.target)
		require.Equal(t, tc.location, rec.Header().Get("Location"))
	}
}

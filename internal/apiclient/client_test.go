package apiclient

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// echo is a transport that answers with its status, and the headers and body of the request.
type echo int

func (status echo) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: int(status), Header: r.Header, Body: r.Body}, nil
}

func TestBodies(t *testing.T) {
	c := Client{HTTP: &http.Client{Transport: echo(http.StatusCreated)}}
	for _, body := range []any{"[1]", []byte("[1]"), []int{1}} {
		var text string
		var raw, streamed []byte
		var decoded []int
		for _, into := range []any{nil, &text, &raw, &decoded, func(r *http.Response) { streamed, _ = io.ReadAll(r.Body) }} {
			require.NoError(t, c.Call(t.Context(), http.MethodPut, "/", body, into))
		}
		require.Equal(t, []any{"[1]", "[1]", "[1]", []int{1}}, []any{text, string(raw), string(streamed), decoded})
	}
	require.ErrorContains(t, c.Call(t.Context(), http.MethodPut, "/", make([]byte, maxBodyBytes+1), nil), "larger than")
}

func TestOnlyCallFailsOnAStatus(t *testing.T) {
	c := Client{HTTP: &http.Client{Transport: echo(http.StatusForbidden)}, Token: "jwt", Header: http.Header{"Content-Type": {"application/sdp"}}}
	require.EqualError(t, c.Twirp(t.Context(), "A/B", "no", nil), "POST /twirp/livekit.A/B: 403 Forbidden: no")
	res, err := c.Do(t.Context(), http.MethodPost, "/", "no")
	require.NoError(t, err)
	require.Equal(t, Response{http.StatusForbidden, http.Header{"Authorization": {"Bearer jwt"}, "Content-Type": {"application/sdp"}}, []byte("no")}, res)
}

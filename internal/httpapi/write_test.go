package httpapi

import (
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFormats(t *testing.T) {
	const plain, object = "text/plain; charset=utf-8", "application/json"
	for format, want := range map[Format]struct{ contentType, challenge, body string }{
		JSON:            {object, "Bearer", `{"error":"t","hint":"h"}` + "\n"},
		JSONNoChallenge: {object, "", `{"error":"t","hint":"h"}` + "\n"},
		CodedJSON:       {object, "Bearer", `{"status":401,"code":"c","error":"t","hint":"h"}` + "\n"},
		Twirp:           {object, "", `{"code":"c","msg":"t"}` + "\n"},
		Text:            {plain, "", "t"},
		TextLine:        {plain, "", "t\n"},
	} {
		w := httptest.NewRecorder()
		format.Write(w, Coded(http.StatusUnauthorized, "c", "t", "h"))
		require.Equal(t, http.StatusUnauthorized, w.Code)
		require.Equal(t, want.body, w.Body.String())
		require.Equal(t, want.contentType, w.Header().Get("Content-Type"))
		require.Equal(t, want.challenge, w.Header().Get("WWW-Authenticate"))
		require.Empty(t, w.Header().Get("Retry-After"))
	}
}

// RFC 9110 §10.2.3.
func TestRetryAfter(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusServiceUnavailable} {
		w := httptest.NewRecorder()
		Text.Write(w, New(status, "t", ""))
		require.Contains(t, []string{"1", "2", "3"}, w.Header().Get("Retry-After"))

		w = httptest.NewRecorder()
		w.Header().Set("Retry-After", "5")
		JSON.Write(w, New(status, "t", "h"))
		require.Equal(t, "5", w.Header().Get("Retry-After"))
	}
}

func TestValueWithoutJSONIsAnInternalError(t *testing.T) {
	w := httptest.NewRecorder()
	WriteJSON(w, http.StatusOK, math.NaN())
	require.Equal(t, http.StatusInternalServerError, w.Code)
	require.True(t, json.Valid(w.Body.Bytes()))
}

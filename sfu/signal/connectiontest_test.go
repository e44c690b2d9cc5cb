package signal

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestConnectionTest(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		dial := func(token string) (*websocket.Conn, *http.Response) {
			ws, resp, err := websocket.Dial(ctx, f.http.URL+"/base/rtc/check?access_token="+token, &websocket.DialOptions{HTTPClient: f.client})
			if err != nil {
				return nil, resp
			}
			return ws, resp
		}
		ws, _ := dial(grant(t))
		require.NotNil(t, ws)
		require.NoError(t, ws.Write(ctx, websocket.MessageText, []byte(`{"offer":"mine"}`)))
		for _, want := range []string{`{"answer":"answer to mine"}`, `{"candidate":{"candidate":"c"}}`} {
			_, b, err := ws.Read(ctx)
			require.NoError(t, err)
			require.JSONEq(t, want, string(b))
		}
		f.joiner.mu.Lock()
		tried := f.joiner.lastTest
		f.joiner.mu.Unlock()
		require.NoError(t, tried.Err())
		require.NoError(t, ws.Close(websocket.StatusNormalClosure, ""))
		<-tried.Done() // the peer connection ends with the client's connection
		require.Empty(t, f.joiner.requests, "the test must not join")

		ws, _ = dial(grant(t))
		require.NoError(t, ws.Write(ctx, websocket.MessageText, []byte(`nonsense`)))
		_, _, err := ws.Read(ctx)
		require.Equal(t, websocket.StatusInvalidFramePayloadData, websocket.CloseStatus(err))

		ws, resp := dial("abc")
		require.Nil(t, ws)
		require.Equal(t, http.StatusUnauthorized, resp.StatusCode)

		resp, err = f.client.Get(f.http.URL + "/rtc/check")
		require.NoError(t, err)
		_, _ = io.Copy(io.Discard, resp.Body)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusUpgradeRequired, resp.StatusCode, "the status tells pages that the node supports the path")
	})
}

// Clients that test their connection do not delay the shutdown, and there are at most maxConnectionTests of them.
func TestConnectionTestsAreBounded(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		url := f.http.URL + "/rtc/check?access_token=" + grant(t)
		for range maxConnectionTests {
			_, _, err := websocket.Dial(ctx, url, &websocket.DialOptions{HTTPClient: f.client})
			require.NoError(t, err)
		}
		_, resp, err := websocket.Dial(ctx, url, &websocket.DialOptions{HTTPClient: f.client})
		require.Error(t, err)
		require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
		require.NoError(t, f.stop())
	})
}

func TestConnectionTestsOfProjects(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		f := newFixture(t, func(c *Config) {
			c.Admit = func(id mesh.Project) error {
				if id == "suspended" {
					return &RefusedError{http.StatusForbidden, "suspended"}
				}
				return nil
			}
		})
		status := func(id mesh.Project) int {
			raw, err := token.Mint(keyOf(id), testSecret, token.Claims{Identity: "ada", Grant: token.Grant{RoomJoin: true, Room: "r"}}, time.Hour, time.Now())
			require.NoError(t, err)
			_, resp, _ := websocket.Dial(t.Context(), f.http.URL+"/rtc/check?access_token="+raw, &websocket.DialOptions{HTTPClient: f.client})
			return resp.StatusCode
		}
		require.Equal(t, http.StatusForbidden, status("suspended"))
		for range maxConnectionTests / 2 {
			require.Equal(t, http.StatusSwitchingProtocols, status("shop"))
		}
		require.Equal(t, http.StatusServiceUnavailable, status("shop"))
		require.Equal(t, http.StatusSwitchingProtocols, status(mesh.DefaultProject))
		require.NoError(t, f.stop())
	})
}

package test

import (
	"encoding/base64"
	"maps"
	"net/http"
	"net/url"
	"testing"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Apps, recordings and timelines know a participant's user by an attribute. A client that may set its attributes can
// neither choose that one nor drop it, by any of the three ways.
func TestClientCannotChooseItsUser(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startRightsMesh(t, "us-east")[0]
		for _, user := range []string{"", "mallory"} {
			claims := signalClaims("r", "p")
			if user != "" {
				claims.Attributes = map[string]string{mesh.UserAttribute: user}
			}
			jwt := signClaims(t, claims)
			check := func(way, jwt string) *signalClient {
				c, err := dialSignal(t, n, jwt)
				require.NoError(t, err, way)
				c.mu.Lock()
				got := maps.Clone(c.own.GetAttributes())
				c.mu.Unlock()
				assert.Equal(t, []string{user, "red"}, []string{got[mesh.UserAttribute], got["colour"]}, way)
				return c
			}

			for _, chosen := range []object{{"colour": "red"}, {"colour": "red", mesh.UserAttribute: "carol"}} {
				var derived struct {
					Token string `json:"participant_token"`
				}
				body := object{"participant_attributes": chosen}
				require.NoError(t, n.apiClient(jwt).Call(t.Context(), http.MethodPost, "/v1/edge", body, &derived))
				check("a request for a token", derived.Token).leave()
			}

			stated := base64.URLEncoding.EncodeToString([]byte(`{"colour":"red","meridian.user":"carol"}`))
			c := check("the join", jwt+"&attributes="+url.QueryEscape(stated))

			set := func(value string) error {
				attributes := map[string]string{mesh.UserAttribute: value}
				return c.update(&livekit.UpdateParticipantMetadata{Attributes: attributes})
			}
			assert.ErrorContains(t, set("carol"), mesh.UserAttribute)
			assert.Equal(t, user == "", set("") == nil)
			assert.NoError(t, set(user), "an SDK may repeat it")
			check("the refreshed token", c.leave()).leave()
		}
	})
}

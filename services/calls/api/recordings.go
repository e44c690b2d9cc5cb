package api

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const recordingsTokenTTL = time.Hour

// recordingsToken returns a token that lists and deletes a call's recordings, or "" unless the user of the request took part. It lacks roomJoin, so
// no node of any release lets it into the room.
func (a *API) recordingsToken(r *request, c *call.Call) (string, error) {
	i := c.Of(r.who.User)
	if tookPart := i != nil && c.Allows(call.Bearer{Identity: i.Identity, User: i.User}, token.Review) == nil; !tookPart {
		return "", nil
	}
	claims := token.Claims{Identity: mesh.Identity(i.Identity), User: i.User, Grant: token.Grant{Room: c.Room}}
	return a.sign(r.signer(), claims, recordingsTokenTTL)
}

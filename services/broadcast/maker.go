package broadcast

import (
	"cmp"
	"context"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Maker is the participant who has made a link. The link ends when they are removed from its room, or they could go on
// watching through it.
type Maker struct {
	Identity mesh.Identity
	User     string `json:",omitempty"` // in a call
	Token    mesh.TokenDate
}

// makerOf returns nil for a token without an identity, which is a backend's.
func makerOf(c *token.Claims) *Maker {
	if c.Identity == "" {
		return nil
	}
	return &Maker{c.Identity, c.User, c.Date()}
}

// stored returns the columns maker and maker_id.
func (m *Maker) stored(p mesh.Project) (record, id string) {
	if m == nil {
		return "", ""
	}
	return sqldb.Encode(m), sqldb.MakerID(p.Qualify(cmp.Or(m.User, string(m.Identity))))
}

// endIfMakerIsRemoved withdraws such a link. While the database is away, the station ends it for as long as it runs.
func (st *station) endIfMakerIsRemoved(ctx context.Context) {
	l := st.current()
	if l.Maker == nil || !st.deps.Removed(ctx, l.Room, l.Maker) {
		return
	}
	st.follow(l.ending())
	if links, err := st.store.do(ctx, query{ID: l.ID, Room: l.Room, Withdraw: true}); err == nil && len(links) > 0 {
		st.follow(links[0])
	}
}

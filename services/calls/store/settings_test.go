package store

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

func TestEachRestrictedReadsAllPagesAndProjects(t *testing.T) {
	eachTarget(t, func(t *testing.T, target func() sqldb.Config) {
		cfg := create(t, target())
		run(t, cfg, fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
			INSERT INTO users (id, name, settings, version, seen_at, used_at) SELECT 'm' || i, '', '{"blocked":[]}', 1, 0, 0 FROM n`, 2*usersPerPage))
		s, err := Open(t.Context(), cfg)
		require.NoError(t, err)
		defer s.Close()
		for _, r := range []Request{
			{Update: &Update{User: "zoe", Change: user.Change{Blocked: &[]string{"bob"}}}},
			{Update: &Update{User: "m1", Device: "phone", Remove: true, Lost: true}},
			{Update: &Update{User: "ann", Change: user.Change{Status: new(user.DoNotDisturb)}}, Project: "shop"},
		} {
			r.Now = time.Now()
			_, err := s.Do(t.Context(), &r)
			require.NoError(t, err)
		}
		var found []string
		require.NoError(t, s.EachRestricted(t.Context(), func(p mesh.Project, u *user.User) { found = append(found, string(p)+"/"+u.ID) }))
		require.ElementsMatch(t, []string{"/zoe", "/m1", "shop/ann"}, found)
	})
}

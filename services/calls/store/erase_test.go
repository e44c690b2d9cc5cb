package store

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/calls/call"
)

func TestTwoErasuresAtOnceBothLeaveTheirCalls(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		nodes := []db{d, d}
		if !strings.HasSuffix(t.Name(), "sqlite") { // Only one node opens that file.
			nodes[1] = open(t, d.reopen)
		}
		for round := range 5 {
			users := []string{fmt.Sprint("alice", round), fmt.Sprint("bob", round)}
			var calls []*call.Record
			for day := range 20 {
				calls = append(calls, talk(20*round+day, users[0], users[1]))
			}
			d.do(Request{Journal: &Journal{Calls: calls}})
			var wg sync.WaitGroup
			for n, node := range nodes {
				wg.Go(func() {
					_, err := node.Do(t.Context(), &Request{Erase: users[n]})
					assert.NoError(t, err)
				})
			}
			wg.Wait()
			require.Zero(t, d.rows(`calls WHERE record LIKE '%alice%' OR record LIKE '%bob%'`))
		}
	})
}

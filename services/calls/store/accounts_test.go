package store

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/tenant/account"
)

func putting(people account.People, row account.Row) Request {
	return Request{Accounts: &account.Request{People: people, ID: row.ID, Put: &row}}
}

func TestOneOfConcurrentAccountChangesWins(t *testing.T) {
	engines(t, func(t *testing.T, d db) {
		var winner atomic.Pointer[account.Row]
		for version := int64(1); version <= 3; version++ {
			var wins atomic.Int32
			var wg sync.WaitGroup
			before := winner.Load()
			for i := range 8 {
				row := account.Row{ID: fmt.Sprint("id", i), User: "alice", Version: version, Record: fmt.Sprint(i)}
				if before != nil {
					row.ID = before.ID
				}
				wg.Go(func() {
					out, err := d.Do(t.Context(), new(putting(account.Users, row)))
					if assert.NoError(t, err) && len(out.Accounts.Rows) == 1 && out.Accounts.Rows[0] == row {
						wins.Add(1)
						winner.Store(&row)
					}
				})
			}
			wg.Wait()
			require.EqualValues(t, 1, wins.Load(), "version %d", version)
		}
		row := *winner.Load()
		require.Equal(t, []account.Row{row}, d.do(putting(account.Users, row)).Accounts.Rows, "repeated")
		require.Len(t, d.do(Request{Accounts: &account.Request{People: account.Users, ID: row.ID, Delete: 2}}).Accounts.Rows, 1, "an earlier version")
		require.Empty(t, d.do(Request{Accounts: &account.Request{People: account.Operators, ID: row.ID}}).Accounts.Rows)

		d.do(putting(account.Operators, account.Row{ID: "operator", User: "alice", Version: 1}))
		require.Equal(t, 1, d.do(Request{Erase: "alice"}).Erased.Accounts)
		require.Len(t, d.do(Request{Accounts: &account.Request{People: account.Operators}}).Accounts.Rows, 1, "an operator is not the user of the same ID")
	})
}

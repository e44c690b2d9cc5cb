package store

import (
	"github.com/meridian-sfu/meridian/tenant/account"
)

// Accounts is the result of an account.Request.
type Accounts struct {
	Rows []account.Row `json:"rows"`
}

func (s *session) accounts(r *account.Request, out *Response) {
	people := string(r.People)
	const own = `project = ? AND people = ? AND `
	switch row := r.Put; {
	case row != nil && row.Version == 1:
		s.Exec(`INSERT INTO accounts (project, people, id, user_id, version, joined, record) VALUES (?, ?, ?, ?, 1, ?, ?) ON CONFLICT DO NOTHING`,
			s.ProjectColumn(), people, row.ID, s.Stored(row.User), row.Joined, row.Record)
	case row != nil:
		s.Exec(`UPDATE accounts SET version = ?, joined = ?, record = ? WHERE `+own+`id = ? AND version = ?`,
			row.Version, row.Joined, row.Record, s.ProjectColumn(), people, row.ID, row.Version-1)
	case r.Delete != 0:
		s.Exec(`DELETE FROM accounts WHERE `+own+`id = ? AND version = ?`, s.ProjectColumn(), people, r.ID, r.Delete)
	}
	which, args := own+`id > ? ORDER BY id LIMIT ?`, []any{r.After, account.PageRows}
	if r.ID != "" {
		which, args = own+`id = ?`, []any{r.ID}
	} else if r.User != "" {
		which, args = projectFilter+` AND people = ? AND user_id = ?`, []any{s.Stored(r.User)}
	}
	var row account.Row
	out.Accounts = new(Accounts)
	s.Each(`SELECT id, user_id, version, joined, record FROM accounts WHERE `+which, append([]any{s.ProjectColumn(), people}, args...),
		[]any{&row.ID, &row.User, &row.Version, &row.Joined, &row.Record}, func() error {
			row.User = s.Plain(row.User)
			out.Accounts.Rows = append(out.Accounts.Rows, row)
			return nil
		})
}

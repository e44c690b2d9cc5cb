package store

import (
	"encoding/json"
	"time"

	"github.com/meridian-sfu/meridian/services/calls/user"
)

// isMember is the condition for a row of users whose person has signed in with a passkey.
const isMember = `EXISTS (SELECT 1 FROM accounts WHERE accounts.user_id = users.id AND people = 'users' AND joined)`

// membersPerPage is the number of rows that one page of members is made of.
const membersPerPage = 200

// MemberQuery asks for a page of the members whom a member may see.
type MemberQuery struct {
	User  string `json:"user"`
	After string `json:"after,omitempty"` // Next of the previous page
}

// Members is a page of members, in the order of their IDs.
type Members struct {
	Users []Member `json:"users"`
	Next  string   `json:"next,omitempty"`
}

// Member is a user as the other members see them.
type Member struct {
	User          string    `json:"user"`
	Name          string    `json:"name"`
	Photo         string    `json:"photo,omitempty"`
	KeysChangedAt time.Time `json:"keys_changed_at,omitzero"`
}

func (s *session) members(q *MemberQuery, out *Response) {
	var id, name, settings string
	rows := 0
	out.Members = &Members{Users: []Member{}}
	s.Each(`SELECT id, name, settings FROM users WHERE id > ? AND project = ? AND `+isMember+` ORDER BY id LIMIT ?`,
		[]any{s.Stored(q.After), s.ProjectColumn(), membersPerPage}, []any{&id, &name, &settings}, func() error {
			u := user.New(s.Plain(id), name)
			if rows++; rows == membersPerPage {
				out.Members.Next = u.ID
			}
			err := json.Unmarshal([]byte(settings), &u.Settings)
			if err == nil && u.ID != q.User && u.ListedFor(q.User) {
				out.Members.Users = append(out.Members.Users, Member{u.ID, u.Name, u.Photo, u.KeysChangedAt})
			}
			return err
		})
}

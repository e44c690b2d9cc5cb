package store

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/meridian-sfu/meridian/services/calls/user"
)

// setPhoto stores a user's photo, and names it in the user's settings. An empty one removes it.
func (s *session) setPhoto(u *user.User, jpeg []byte) {
	s.Exec(`DELETE FROM photos WHERE user_id = ?`, s.Stored(u.ID))
	if u.Photo = ""; len(jpeg) > 0 {
		sum := sha256.Sum256(jpeg)
		u.Photo = hex.EncodeToString(sum[:8])
		s.Exec(`INSERT INTO photos (project, user_id, jpeg) VALUES (?, ?, ?)`, s.ProjectColumn(), s.Stored(u.ID), jpeg)
	}
}

func (s *session) photo(owner string, out *Response) {
	s.Each(`SELECT jpeg FROM photos WHERE user_id = ? AND project = ?`, []any{s.Stored(owner), s.ProjectColumn()}, []any{&out.Photo}, func() error { return nil })
}

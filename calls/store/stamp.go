package store

import (
	"context"
	"fmt"
)

// Stamp tells SQLite files apart, and the copies of one. It is in the file's header (sqlite.org/fileformat.html, 1.3), so no dump carries it.
// A new file has the zero stamp.
type Stamp struct {
	Created    uint32 // Unix seconds; the application ID
	Checkpoint int32  // the user version
}

// Stamp returns the stamp of an SQLite file.
func (s *Store) Stamp(ctx context.Context) (Stamp, error) {
	var created, checkpoint int32
	err := s.engine.do(ctx, kindRead, "", func(s *session) error {
		s.each(`SELECT * FROM pragma_application_id, pragma_user_version`, nil, []any{&created, &checkpoint}, func() error { return nil })
		return nil
	})
	return Stamp{uint32(created), checkpoint}, err
}

// SetStamp replaces the stamp of an SQLite file, in one transaction.
func (s *Store) SetStamp(ctx context.Context, stamp Stamp) error {
	return s.engine.do(ctx, kindJournal, "", func(s *session) error {
		s.exec(fmt.Sprintf(`PRAGMA application_id = %d`, int32(stamp.Created)))
		s.exec(fmt.Sprintf(`PRAGMA user_version = %d`, stamp.Checkpoint))
		return nil
	})
}

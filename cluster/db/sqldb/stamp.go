package sqldb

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

// ReadStamp returns the stamp of an SQLite file.
func ReadStamp(ctx context.Context, e Engine) (Stamp, error) {
	var created, checkpoint int32
	err := e.Do(ctx, KindRead, "", func(s *Session) error {
		s.Each(`SELECT * FROM pragma_application_id, pragma_user_version`, nil, []any{&created, &checkpoint}, func() error { return nil })
		return nil
	})
	return Stamp{uint32(created), checkpoint}, err
}

// SetStamp replaces the stamp of an SQLite file, in one transaction.
func SetStamp(ctx context.Context, e Engine, stamp Stamp) error {
	return e.Do(ctx, KindJournal, "", func(s *Session) error {
		s.Exec(fmt.Sprintf(`PRAGMA application_id = %d`, int32(stamp.Created)))
		s.Exec(fmt.Sprintf(`PRAGMA user_version = %d`, stamp.Checkpoint))
		return nil
	})
}

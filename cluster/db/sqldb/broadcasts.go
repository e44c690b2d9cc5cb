package sqldb

import "encoding/hex"

// MakerID returns the column maker_id for a stored ID. An identity may have bytes that a text column refuses.
func MakerID(stored string) string { return hex.EncodeToString([]byte(stored)) }

// WithdrawBroadcasts ends links to watch, and clears what they say of people.
func (s *Session) WithdrawBroadcasts(which Where) {
	s.Exec(`UPDATE broadcasts SET expires_at = 1, title = '', maker = '', maker_id = '', version = version + 1 WHERE `+
		which.Text(), which.Args...)
}

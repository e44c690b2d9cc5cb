package store

import "encoding/json"

// UserList is a list of user IDs that keeps a struct comparable. Its JSON is an array, and the zero value is empty.
type UserList string

// ListOf returns the list of some users.
func ListOf(ids ...string) UserList {
	if len(ids) == 0 {
		return ""
	}
	text, _ := json.Marshal(ids) // Strings always have an encoding.
	return UserList(text)
}

// All returns the IDs, or nil.
func (l UserList) All() (ids []string) {
	_ = json.Unmarshal([]byte(l), &ids) // It fails only for the empty list.
	return ids
}

// MarshalJSON implements json.Marshaler.
func (l UserList) MarshalJSON() ([]byte, error) { return json.Marshal(l.All()) }

// UnmarshalJSON implements json.Unmarshaler.
func (l *UserList) UnmarshalJSON(text []byte) error {
	var ids []string
	err := json.Unmarshal(text, &ids)
	*l = ListOf(ids...)
	return err
}

package api

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// parseList reads the field of a list of users: an array replaces the list, and an object edits it. Both are in one
// field so that a node of release 0.4 refuses an edit. It would ignore a field of another name.
func parseList(field string, text json.RawMessage) (whole *[]string, edit user.ListEdit, err error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	switch {
	case len(text) == 0:
	case text[0] == '{':
		err = decoder.Decode(&edit)
	default:
		err = decoder.Decode(&whole)
	}
	if err != nil {
		err = calls.Invalid(fmt.Errorf(`%s must be {"add":[…],"remove":[…]} with IDs, or an array of all IDs`, field))
	}
	return whole, edit, err
}

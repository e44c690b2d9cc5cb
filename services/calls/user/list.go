package user

import (
	"errors"
	"fmt"
	"slices"
)

// ListEdit adds and removes entries of a list of users. It leaves the others alone, so it does not undo a concurrent
// change, and it may be repeated.
type ListEdit struct {
	Add    []string `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
}

// IsZero reports whether the edit names nobody.
func (e ListEdit) IsZero() bool { return len(e.Add)+len(e.Remove) == 0 }

// Check returns all problems of an edit of the list what, which holds at most so many users.
func (e ListEdit) Check(what string, most int) error {
	if err := errors.Join(CheckList(what, e.Add, most), CheckList(what, e.Remove, most)); err != nil {
		return err
	}
	for _, id := range e.Add {
		if slices.Contains(e.Remove, id) {
			return fmt.Errorf("%q is both added and removed in %s", id, what)
		}
	}
	return nil
}

// Apply returns a sorted copy of a list, with the edit made.
func (e ListEdit) Apply(list []string) []string {
	removed := func(id string) bool { return slices.Contains(e.Remove, id) }
	return slices.DeleteFunc(Sorted(slices.Concat(list, e.Add)), removed)
}

// HoldsIn reports whether a sorted list has the edit made.
func (e ListEdit) HoldsIn(list []string) bool { return e.IsZero() || slices.Equal(e.Apply(list), list) }

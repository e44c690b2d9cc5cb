package user

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Change changes a user. Nil fields change nothing.
type Change struct {
	Name      *string     `json:"name,omitempty"`
	Status    *Status     `json:"status,omitempty"`
	VisibleTo *Visibility `json:"visible_to,omitempty"`
	Contacts  *[]string   `json:"contacts,omitempty"`
	Blocked   *[]string   `json:"blocked,omitempty"`
	Direct    *bool       `json:"direct,omitempty"`
	Unlisted  *bool       `json:"unlisted,omitempty"`
}

// Consent records that a user allowed something or withdrew that, and where.
type Consent struct {
	Purpose string    `json:"purpose"` // "push", "presence" or "direct"
	Device  string    `json:"device,omitempty"`
	Given   bool      `json:"given"`
	Where   string    `json:"where"` // as the application names its screen, else the route of the API
	At      time.Time `json:"at"`
}

// Check returns all problems of the change.
func (c *Change) Check() error {
	var errs []error
	if c.Name != nil {
		errs = append(errs, CheckText("name", *c.Name, MaxName))
	}
	if c.Status != nil && !slices.Contains([]Status{Online, Away, DoNotDisturb}, *c.Status) {
		errs = append(errs, fmt.Errorf("status is %.32q, but must be online, away or dnd", *c.Status))
	}
	if c.VisibleTo != nil && !slices.Contains([]Visibility{Contacts, Everyone, Nobody}, *c.VisibleTo) {
		errs = append(errs, fmt.Errorf("visible_to is %.32q, but must be contacts, everyone or nobody", *c.VisibleTo))
	}
	if c.Contacts != nil {
		errs = append(errs, CheckList("contacts", *c.Contacts, MaxList))
	}
	if c.Blocked != nil {
		errs = append(errs, CheckList("blocked", *c.Blocked, MaxList))
	}
	return errors.Join(errs...)
}

// CheckList returns an error if a list of users is too long or has an invalid ID.
func CheckList(what string, ids []string, most int) error {
	if len(ids) > most {
		return fmt.Errorf("%s has %d users, at most %d are allowed", what, len(ids), most)
	}
	for _, id := range ids {
		if err := CheckID("a user in "+what, id); err != nil {
			return err
		}
	}
	return nil
}

// Apply changes u, and returns the consents that the change gives or withdraws, without place and time.
func (c *Change) Apply(u *User) (consents []Consent) {
	if c.Name != nil {
		u.Name = *c.Name
	}
	if c.Status != nil {
		u.Status = *c.Status
	}
	if c.Contacts != nil {
		u.Contacts = Sorted(*c.Contacts)
	}
	if c.Blocked != nil {
		u.Blocked = Sorted(*c.Blocked)
	}
	if c.VisibleTo != nil {
		u.VisibleTo = *c.VisibleTo
		consents = append(consents, Consent{Purpose: "presence", Given: u.VisibleTo != Nobody})
	}
	if c.Unlisted != nil {
		u.Unlisted = *c.Unlisted
	}
	if c.Direct != nil {
		u.Direct = *c.Direct
		consents = append(consents, Consent{Purpose: "direct", Given: u.Direct})
	}
	return consents
}

// Sorted returns a sorted copy that has each ID once. It is never nil.
func Sorted(ids []string) []string {
	out := append([]string{}, ids...)
	slices.Sort(out)
	return slices.Compact(out)
}

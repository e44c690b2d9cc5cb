package call

import (
	"slices"
	"time"
)

// This file passes an early key from the caller to devices that ring, so that they can decrypt from the moment of their answer.

const maxAskers = 8

// Asker is a ringing device that has asked for an early key.
type Asker struct {
	User      string `json:"user"`
	PublicKey string `json:"public_key"`
	Sealed    string `json:"sealed,omitempty"` // the call's present key, if the caller has sealed it for this device
}

// Ask notes that a ringing device wants an early key. It changes nothing if the call has been answered, has no keys, or has enough askers. It may be
// repeated. Errors: ErrNotInvited, ErrEnded, ErrNotRinging.
func (c *Call) Ask(user, publicKey string, now time.Time) error {
	switch i, err := c.live(user); {
	case err != nil:
		return err
	case i.State != Ringing:
		return ErrNotRinging
	case c.State == Ringing && c.HasPublicKeys() && len(c.Askers) < maxAskers && findAsker(c.Askers, user, publicKey) == nil:
		c.Askers = append(slices.Clone(c.Askers), Asker{User: user, PublicKey: publicKey})
		c.noteLater(now)
	}
	return nil
}

// HasEarlyKey reports whether the present key was sealed for a device that rings.
func (c *Call) HasEarlyKey(user, publicKey string) bool {
	a := findAsker(c.Askers, user, publicKey)
	return a != nil && a.Sealed != ""
}

func findAsker(list []Asker, user, publicKey string) *Asker {
	if n := slices.IndexFunc(list, func(a Asker) bool { return a.User == user && a.PublicKey == publicKey }); n >= 0 {
		return &list[n]
	}
	return nil
}

// setEarlyKeys replaces what the askers have. It ignores a key for a device that is not among them.
func (c *Call) setEarlyKeys(sealed []Asker) {
	c.Askers = slices.Clone(c.Askers)
	for n := range c.Askers {
		a := &c.Askers[n]
		a.Sealed = ""
		if s := findAsker(sealed, a.User, a.PublicKey); s != nil {
			a.Sealed = s.Sealed
		}
	}
}

// askersWhere returns a new list of some askers, or nil.
func (c *Call) askersWhere(keep func(Asker) bool) (list []Asker) {
	for _, a := range c.Askers {
		if keep(a) {
			list = append(list, a)
		}
	}
	return list
}

// askersFor returns the askers that a user may see.
func (c *Call) askersFor(user string) []Asker {
	return c.askersWhere(func(a Asker) bool { return user == c.From || user == a.User })
}

// mayAsk reports whether an asker still rings in a call that nobody has answered.
func (c *Call) mayAsk(a Asker) bool {
	i := c.Of(a.User)
	return c.State == Ringing && i != nil && i.State == Ringing && c.HasPublicKeys()
}

package call

import (
	"crypto/ecdh"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file passes the keys of docs/apps/encryption.md between devices. Nodes cannot open them.

const (
	maxSealed = 256 // characters of one sealed key
	// maxEpochStep keeps a user from using up the epochs. A device skips some if it has seen versions that a takeover has lost.
	maxEpochStep = 1024
)

// ErrStaleKey refuses a key that was made for an earlier state of the call.
var ErrStaleKey = errors.New("the call has a newer key, or other users or devices than the key was sealed for")

// ErrFarEpoch refuses a key that skips too many epochs.
var ErrFarEpoch = fmt.Errorf("the epoch is more than %d ahead of the call's", maxEpochStep)

// Outsider is a kind of participant that has no invitation, and so gets no key.
type Outsider string

// The outsiders.
const (
	OutsideRecording   Outsider = "recording"
	OutsideAgent       Outsider = "agent"
	OutsideParticipant Outsider = "participant"
)

// Key describes the latest key of a call.
type Key struct {
	Epoch  uint32 `json:"epoch"`
	By     string `json:"by,omitempty"`     // empty once somebody has come or gone
	Sealed string `json:"sealed,omitempty"` // set only in the view of a user
}

// SealedKey is the key of a call for one device.
type SealedKey struct {
	User      string `json:"user"`
	PublicKey string `json:"public_key"`
	Sealed    string `json:"sealed"`
}

// NewKey is a key as its maker sends it.
type NewKey struct {
	Epoch  uint32      `json:"epoch"`
	Sealed []SealedKey `json:"sealed"`
	Askers []Asker     `json:"askers,omitempty"`
}

// decodeKey decodes base64url that has only one spelling, because devices compare and hash the text.
func decodeKey(text string) ([]byte, bool) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	return b, err == nil && base64.RawURLEncoding.EncodeToString(b) == text
}

// CheckPublicKey returns an error unless a text is a point of P-256.
func CheckPublicKey(text string) error {
	b, ok := decodeKey(text)
	if _, err := ecdh.P256().NewPublicKey(b); err != nil || !ok {
		return errors.New("public_key must be an uncompressed point of P-256 (65 bytes), in base64url without padding")
	}
	return nil
}

// Check returns an error if no call could take the key.
func (k *NewKey) Check() error {
	if k.Epoch == 0 {
		return errors.New("epoch must be a number from 1")
	}
	if len(k.Sealed) == 0 || len(k.Sealed) > MaxUsers {
		return fmt.Errorf("sealed has %d entries, but needs one for each user in the call: 1 to %d", len(k.Sealed), MaxUsers)
	}
	if len(k.Askers) > maxAskers {
		return fmt.Errorf("askers has %d entries, but a call has at most %d", len(k.Askers), maxAskers)
	}
	all := slices.Clone(k.Sealed)
	for _, a := range k.Askers {
		all = append(all, SealedKey(a))
	}
	for _, s := range all {
		if _, ok := decodeKey(s.Sealed); !ok || s.Sealed == "" || len(s.Sealed) > maxSealed {
			return fmt.Errorf("the sealed key of %.32q must be 1 to %d characters of base64url without padding", s.User, maxSealed)
		}
		if err := CheckPublicKey(s.PublicKey); err != nil {
			return err
		}
	}
	return nil
}

// SetPublicKey notes the key of the device that has taken a user's invitation. An empty key changes nothing.
func (c *Call) SetPublicKey(user, key string, now time.Time) {
	if i := c.Of(user); i != nil && key != "" && i.PublicKey != key && c.State != Ended {
		i.PublicKey = key
		c.noteAt(latest(now, c.ChangedAt)) // It is a part of the change that brought the device in.
	}
}

// SetKey replaces the key of the call. It may be repeated. Errors: ErrNotInvited, ErrEnded, ErrNotIn,
// ErrStaleKey, ErrFarEpoch.
func (c *Call) SetKey(user string, k *NewKey, now time.Time) error {
	switch i, err := c.live(user); {
	case err != nil:
		return err
	case !i.In():
		return ErrNotIn
	case c.Key == Key{Epoch: k.Epoch, By: user} && slices.Equal(c.SealedKeys, k.Sealed):
		return nil
	case k.Epoch <= c.Key.Epoch || !c.isRoster(k.Sealed):
		return ErrStaleKey
	case k.Epoch-c.Key.Epoch > maxEpochStep:
		return ErrFarEpoch
	}
	c.Key, c.SealedKeys = Key{Epoch: k.Epoch, By: user}, k.Sealed
	c.setEarlyKeys(k.Askers)
	c.noteLater(now)
	return nil
}

// SetOutsiders notes what is in the call's room without an invitation. A call without keys has no outsiders.
func (c *Call) SetOutsiders(kinds []Outsider, now time.Time) {
	var list []Outsider
	for _, kind := range []Outsider{OutsideRecording, OutsideAgent, OutsideParticipant} { // Devices show the first as the reason.
		if slices.Contains(kinds, kind) && c.HasPublicKeys() {
			list = append(list, kind)
		}
	}
	if c.State != Ended && !slices.Equal(c.Outsiders, list) {
		c.Outsiders = list
		c.noteLater(now)
	}
}

// HasPublicKeys reports whether any device has given its key.
func (c *Call) HasPublicKeys() bool {
	return slices.ContainsFunc(c.Invitations, func(i Invitation) bool { return i.PublicKey != "" })
}

// AwaitsKey reports whether the devices encrypt, and have yet to make a key for those who are in the call.
func (c *Call) AwaitsKey() bool {
	return c.Key.By == "" && len(c.Outsiders) == 0 && !slices.ContainsFunc(c.Invitations, func(i Invitation) bool { return i.In() && i.PublicKey == "" })
}

// WithoutKeys returns the call for whatever outlasts it: the database, a webhook or an export.
func (c *Call) WithoutKeys() *Call {
	if !c.HasPublicKeys() && c.Key.Epoch == 0 && c.Outsiders == nil && c.Askers == nil {
		return c
	}
	v := c.Clone()
	v.forgetKeys()
	return &v
}

func (c *Call) forgetKeys() {
	c.Key, c.SealedKeys, c.Outsiders, c.Askers = Key{}, nil, nil, nil
	for n := range c.Invitations {
		c.Invitations[n].PublicKey = ""
	}
}

// sealedFor returns the key that only the device of a user can open, or "".
func (c *Call) sealedFor(user string) string {
	if n := slices.IndexFunc(c.SealedKeys, func(s SealedKey) bool { return s.User == user }); n >= 0 {
		return c.SealedKeys[n].Sealed
	}
	return ""
}

// isRoster reports whether a list has exactly the devices that are in the call.
func (c *Call) isRoster(sealed []SealedKey) bool {
	in := 0
	for n := range c.Invitations {
		if i := &c.Invitations[n]; i.In() {
			if in++; !slices.ContainsFunc(sealed, func(s SealedKey) bool { return s.User == i.User && s.PublicKey == i.PublicKey }) {
				return false
			}
		}
	}
	return in == len(sealed)
}

// reviewKeys follows every change. It drops a key that was made for other devices, and the public keys of those who have gone.
func (c *Call) reviewKeys() {
	if c.State == Ended {
		c.forgetKeys()
		return
	}
	for n := range c.Invitations {
		if i := &c.Invitations[n]; !i.LeftAt.IsZero() {
			i.PublicKey = ""
		}
	}
	c.Askers = c.askersWhere(c.mayAsk)
	if c.SealedKeys != nil && !c.isRoster(c.SealedKeys) {
		c.Key.By, c.SealedKeys = "", nil
		c.setEarlyKeys(nil)
	}
}

// keys appends the fields of a call that this file is about.
func (o object) keys(c *Call) object {
	if c.Key != (Key{}) {
		o = append(o.number(`,"key":{"epoch":`, c.Key.Epoch).optionalText(`,"by":`, c.Key.By).optionalText(`,"sealed":`, c.Key.Sealed), '}')
	}
	for n, s := range c.SealedKeys {
		o = o.element(`,"sealed_keys":[`, n).text(`{"user":`, s.User).text(`,"public_key":`, s.PublicKey).text(`,"sealed":`, s.Sealed)
		o = append(o, '}')
	}
	if len(c.SealedKeys) > 0 {
		o = append(o, ']')
	}
	for n, a := range c.Askers {
		o = o.element(`,"askers":[`, n).text(`{"user":`, a.User).text(`,"public_key":`, a.PublicKey).optionalText(`,"sealed":`, a.Sealed)
		o = append(o, '}')
	}
	if len(c.Askers) > 0 {
		o = append(o, ']')
	}
	for n, kind := range c.Outsiders {
		o = o.element(`,"outsiders":[`, n).text("", string(kind))
	}
	if len(c.Outsiders) > 0 {
		o = append(o, ']')
	}
	return o
}

// element appends what comes before element n of an array.
func (o object) element(opening string, n int) object {
	if n == 0 {
		return append(o, opening...)
	}
	return append(o, ',')
}

package account

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"
	"rsc.io/qr"
)

const (
	invitationTTL = 7 * 24 * time.Hour
	deviceLinkTTL = 10 * time.Minute
)

// Kind says what an invitation does.
type Kind string

// The kinds.
const (
	KindNew      Kind = "new"      // gives an account its first passkey
	KindDevice   Kind = "device"   // adds a passkey
	KindRecovery Kind = "recovery" // replaces all passkeys, and signs all devices out
)

// ErrOtherAttributes refuses an invitation that would change the attributes of an account.
var ErrOtherAttributes = errors.New("account: it exists with other attributes")

// invitation is stored until it is used or replaced. An account has one of its operator, and one of each sign-in.
type invitation struct {
	Kind      Kind      `json:"kind"`
	Secret    string    `json:"secret"`            // its hash
	By        string    `json:"by,omitempty"`      // the sign-in that made it
	Inviter   string    `json:"inviter,omitempty"` // as in Invitee
	Seal      string    `json:"seal,omitempty"`    // the MAC of Secret by Invitee.Key, if there was one
	ExpiresAt time.Time `json:"expires_at"`
}

// Invitee is whom an operator invites.
type Invitee struct {
	Name string `json:"name"` // may be empty for an account that exists
	User string `json:"user"` // default: UserOf(Name)
	// Replace allows an account that has an open invitation, or passkeys. These are replaced when the new one is used.
	Replace bool `json:"replace"`

	Attributes map[string]string `json:"-"` // of a new account; one that exists must have them
	Inviter    string            `json:"-"` // names the sender for WithdrawInvitationsOf; may be empty
	Key        string            `json:"-"` // the API key that asks, with which the invitation ends; may be empty

	byName bool // Complete has chosen User
}

// mayBeAnother reports whether the invitee may be another person than the one whose account has the same ID.
func (i *Invitee) mayBeAnother(a *Account) bool {
	name := UserOf(i.Name)
	return i.byName || name != "" && name != UserOf(a.Name) && name != a.User
}

// isInvited reports whether the invitation that the account has of an operator still works.
func (r *Realm) isInvited(a *Account) bool {
	return slices.ContainsFunc(a.Invitations, func(i invitation) bool {
		return i.By == "" && time.Now().Before(i.ExpiresAt) && !r.lostItsKey(i)
	})
}

// Complete gives the name one spelling, however its accents and spaces were typed, and fills in the user. It fails unless both are valid.
func (i *Invitee) Complete() error {
	if err := checkText("name", strings.TrimSpace(i.Name), maxNameBytes); err != nil {
		return err
	}
	i.Name = norm.NFC.String(strings.Join(strings.Fields(i.Name), " "))
	i.byName = i.byName || i.User == ""
	if i.User = cmp.Or(i.User, UserOf(i.Name)); i.User == "" {
		return invalid("name has no letter or digit: give the name that others will see")
	}
	return cmp.Or(checkText("name", i.Name, maxNameBytes), checkText("user", i.User, maxIDBytes))
}

// Link is an invitation as its person gets it. The code is in the URL's fragment, which neither servers nor link previews see.
type Link struct {
	User      string    `json:"user"`
	Name      string    `json:"name"`
	Kind      Kind      `json:"kind"`
	URL       string    `json:"url"`
	QR        string    `json:"qr"` // the URL as a PNG image, in a data URL
	ExpiresAt time.Time `json:"expires_at"`
}

func (r *Realm) link(a *Account, i invitation, code string) (*Link, error) {
	page, err := parsePage(r.Site.URL)
	if err != nil {
		return nil, err
	}
	page.Path, page.Fragment = cmp.Or(page.Path, "/"), "invite="+code
	image, err := qr.Encode(page.String(), qr.M)
	if err != nil {
		return nil, fmt.Errorf("account: QR code: %w", err)
	}
	return &Link{a.User, a.Name, i.Kind, page.String(), "data:image/png;base64," + base64.StdEncoding.EncodeToString(image.PNG()), i.ExpiresAt}, nil
}

// invite gives an account an invitation, in place of the earlier one of the same sender, and returns its code.
func (e *edit) invite(i invitation, ttl time.Duration) (invitation, string) {
	secret := random()
	i.Secret, i.ExpiresAt = hash(secret), time.Now().Add(ttl).UTC().Truncate(time.Second)
	e.Invitations = append(slices.DeleteFunc(e.Invitations, func(o invitation) bool { return o.By == i.By }), i)
	return i, e.ID + "." + secret
}

// Invite makes an invitation, which withdraws the person's earlier one. Errors: ErrExists, ErrInvited if that one may
// be a namesake's, ErrOtherAttributes, ErrNoAccount if there is nothing to replace, and those of the Store.
func (r *Realm) Invite(ctx context.Context, who Invitee) (*Link, error) {
	if err := who.Complete(); err != nil {
		return nil, err
	}
	key, secret := r.Keys.SignerFor(r.Project, who.Key)
	if secret == "" || who.Key != "" && key != who.Key {
		return nil, errNoKey
	}
	var i invitation
	var code string
	a, err := r.change(ctx, Request{User: who.User}, func(e *edit) error {
		if e.confirm = true; e.Account == nil && who.Replace {
			return ErrNoAccount
		} else if e.Account == nil {
			e.Account = &Account{ID: random(), User: who.User, Name: cmp.Or(who.Name, who.User), CreatedAt: time.Now().UTC()}
		}
		kind := KindRecovery
		switch {
		case !who.Replace && len(e.Passkeys) > 0:
			return ErrExists
		case !who.Replace && r.isInvited(e.Account) && who.mayBeAnother(e.Account):
			return ErrInvited
		case e.version > 0 && who.Attributes != nil && !maps.Equal(e.Attributes, who.Attributes):
			return ErrOtherAttributes
		case len(e.Passkeys) == 0:
			kind, e.Attributes = KindNew, who.Attributes
		}
		i, code = e.invite(invitation{Kind: kind, Inviter: who.Inviter}, invitationTTL)
		if who.Key != "" {
			e.Invitations[len(e.Invitations)-1].Seal = mac(secret, r.purpose(sealPurpose), i.Secret)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	r.rename(ctx, a)
	return r.link(a, i, code)
}

// AddDevice makes the link by which a device that is signed in adds another. The link ends with that sign-in.
func (r *Realm) AddDevice(ctx context.Context, user, signIn string) (*Link, error) {
	var i invitation
	var code string
	a, err := r.change(ctx, Request{User: user}, func(e *edit) error {
		if e.Account == nil || e.signIn(signIn) == nil {
			return ErrSignedOut
		}
		i, code = e.invite(invitation{Kind: KindDevice, By: signIn}, deviceLinkTTL)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return r.link(a, i, code)
}

// FirstInvitation makes an invitation without the Store. Its code has the name and the expiry, signed with the realm's key, and creates the account.
func FirstInvitation(r *Realm, name string) (*Link, error) {
	who := Invitee{Name: name}
	if err := who.Complete(); err != nil {
		return nil, err
	}
	_, secret := r.Keys.SignerFor(r.Project, "")
	if secret == "" {
		return nil, errNoKey
	}
	i := invitation{Kind: KindNew, ExpiresAt: time.Now().Add(invitationTTL).UTC().Truncate(time.Second)}
	text := random() + "." + strconv.FormatInt(i.ExpiresAt.Unix(), 36) + "." + base64.RawURLEncoding.EncodeToString([]byte(who.Name))
	return r.link(&Account{User: who.User, Name: who.Name}, i, text+"."+mac(secret, r.purpose("invitation"), text))
}

// firstInvitationOf returns the ID under which a user's FirstInvitation is revoked. It outlasts an erasure, so it is too short to identify anybody.
func firstInvitationOf(user string) string { return "first-" + hash(user)[:3] }

// accountOf returns the ID of the account that a code names, or nothing if it is malformed.
func accountOf(code string) string {
	id, _, _ := strings.Cut(code, ".")
	return validID(id)
}

// validID returns a text if random could have made it, and otherwise nothing.
func validID(id string) string {
	if len(id) != 26 || strings.Trim(id, "abcdefghijklmnopqrstuvwxyz234567") != "" {
		return ""
	}
	return id
}

// redeem takes the invitation of a code out of its account. For that of FirstInvitation, it makes the account.
func (r *Realm) redeem(ctx context.Context, e *edit, code string) (i invitation, err error) {
	switch parts := strings.Split(code, "."); {
	case len(parts) == 4 && e.Account == nil:
		if i, err = r.redeemFirst(ctx, e, parts); err != nil {
			return i, err
		}
	case len(parts) == 2 && e.Account != nil:
		n := slices.IndexFunc(e.Invitations, func(i invitation) bool { return equal(i.Secret, hash(parts[1])) })
		if n < 0 || e.Invitations[n].By != "" && r.Revocations.Revoked(r.Project, e.Invitations[n].By) {
			return i, errNoInvitation
		}
		if i = e.Invitations[n]; r.lostItsKey(i) {
			return i, errNoInvitation
		}
		e.Invitations = slices.Delete(e.Invitations, n, n+1)
	default:
		return i, errNoInvitation
	}
	if !time.Now().Before(i.ExpiresAt) {
		return i, errExpired
	}
	return i, nil
}

func (r *Realm) redeemFirst(ctx context.Context, e *edit, parts []string) (invitation, error) {
	expires, _ := strconv.ParseInt(parts[1], 36, 64) // The signature covers both.
	name, _ := base64.RawURLEncoding.DecodeString(parts[2])
	i := invitation{Kind: KindNew, ExpiresAt: time.Unix(expires, 0).UTC()}
	if !r.signed("invitation", strings.Join(parts[:3], "."), parts[3]) {
		return i, errNoInvitation
	}
	if err := r.Revocations.Check(ctx, r.Project, firstInvitationOf(UserOf(string(name)))); errors.Is(err, ErrSignedOut) { // Its account was deleted.
		return i, errNoInvitation
	} else if err != nil {
		return i, err
	}
	e.Account = &Account{ID: parts[0], User: UserOf(string(name)), Name: string(name), CreatedAt: time.Now().UTC()}
	switch _, err := r.Get(ctx, e.User); {
	case err == nil:
		return i, errNoInvitation
	case !errors.Is(err, ErrNoAccount):
		return i, err
	}
	return i, nil
}

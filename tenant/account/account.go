package account

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/go-webauthn/webauthn/webauthn"
)

const (
	maxSignIns   = 20
	maxPasskeys  = 20
	maxNameBytes = 128
	maxIDBytes   = 255
)

// Account is a person who signs in. Its JSON is stored: fields may be added, but not changed.
type Account struct {
	ID         string            `json:"id"` // random; the user handle of its passkeys
	User       string            `json:"user"`
	Name       string            `json:"name"`
	Attributes map[string]string `json:"attributes,omitempty"` // go into its access tokens
	CreatedAt  time.Time         `json:"created_at"`
	Held       bool              `json:"held,omitempty"` // see Hold

	Passkeys    []Passkey    `json:"passkeys,omitempty"`
	SignIns     []SignIn     `json:"sign_ins,omitempty"`
	Invitations []invitation `json:"invitations,omitempty"`
	Answered    []answered   `json:"answered,omitempty"`
}

// Passkey is a credential of WebAuthn.
type Passkey struct {
	ID         string              `json:"id"`
	Name       string              `json:"name,omitempty"` // of the device that made it
	CreatedAt  time.Time           `json:"created_at"`
	UsedAt     time.Time           `json:"used_at"`
	Credential webauthn.Credential `json:"credential"`
}

// SignIn is a device that is signed in. An account has one for each device ID.
type SignIn struct {
	ID        string    `json:"id"`
	Device    string    `json:"device"`
	Name      string    `json:"name,omitempty"`
	Passkey   string    `json:"passkey"`
	CreatedAt time.Time `json:"created_at"`
	RenewedAt time.Time `json:"renewed_at"`

	Secret     string `json:"secret"`            // hash of the part that all its refresh tokens share
	Key        string `json:"key"`               // signs their generation
	Generation uint64 `json:"generation"`        // of the newest
	Request    string `json:"request,omitempty"` // hash of the idempotency key that asked for the newest
}

// Device names the installation that signs in.
type Device struct {
	ID   string `json:"device"`
	Name string `json:"device_name"`
}

func (d Device) check() error {
	if d.ID == "" {
		return invalid("device is missing: name this installation with a random ID")
	}
	if err := checkText("device", d.ID, maxIDBytes); err != nil {
		return err
	}
	return checkText("device_name", d.Name, maxNameBytes)
}

func checkText(field, text string, most int) error {
	switch {
	case len(text) > most:
		return invalid(fmt.Sprintf("%s has %d bytes, at most %d are allowed", field, len(text), most))
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return invalid(field + " has control characters, or is not UTF-8")
	}
	return nil
}

// UserOf returns the ID that a person gets by default: the name's words in lower case, with hyphens between them.
func UserOf(name string) string {
	return strings.Join(strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return !unicode.In(r, unicode.L, unicode.N, unicode.M) }), "-")
}

func (a *Account) signIn(id string) *SignIn {
	if i := slices.IndexFunc(a.SignIns, func(s SignIn) bool { return s.ID == id }); i >= 0 {
		return &a.SignIns[i]
	}
	return nil
}

// HasDevice reports whether a device is signed in.
func (a *Account) HasDevice(id string) bool {
	return slices.ContainsFunc(a.SignIns, func(s SignIn) bool { return s.Device == id })
}

// end ends some sign-ins, with the links for other devices that they have made.
func (a *Account) end(which func(SignIn) bool) {
	a.SignIns = slices.DeleteFunc(a.SignIns, which)
	a.Invitations = slices.DeleteFunc(a.Invitations, func(i invitation) bool { return i.Kind == KindDevice && a.signIn(i.By) == nil })
}

// SignOutEverywhere ends all sign-ins. It is for an edit of Realm.Change.
func (a *Account) SignOutEverywhere() { a.end(func(SignIn) bool { return true }) }

// begin adds a sign-in. It replaces an earlier one of the device, or if there are too many, the one that was not used for the longest time.
func (a *Account) begin(s SignIn) {
	a.end(func(o SignIn) bool { return o.Device == s.Device })
	if len(a.SignIns) >= maxSignIns {
		idle := slices.MinFunc(a.SignIns, func(x, y SignIn) int { return x.RenewedAt.Compare(y.RenewedAt) }).ID
		a.end(func(o SignIn) bool { return o.ID == idle })
	}
	a.SignIns = append(a.SignIns, s)
}

// random returns 130 random bits, as lower-case letters and digits.
func random() string { return strings.ToLower(rand.Text()) }

// hash returns what is kept of a secret. Secrets are random, so it need not be slow.
func hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// mac returns 128 bits that prove a text for one purpose.
func mac(key, purpose, text string) string {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte("meridian account " + purpose + "\n" + text))
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil)[:16])
}

func equal(a, b string) bool { return hmac.Equal([]byte(a), []byte(b)) }

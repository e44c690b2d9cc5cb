package account

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-webauthn/webauthn/protocol"
	"github.com/go-webauthn/webauthn/webauthn"
)

// maxCredentialBytes limits the JSON of a credential. One with a chain of certificates has about 8 kB.
const maxCredentialBytes = 32 << 10

// Opened is an invitation that can be used.
type Opened struct {
	User      string    `json:"user"`
	Name      string    `json:"name"`
	Kind      Kind      `json:"kind"`
	ExpiresAt time.Time `json:"expires_at"`

	Options protocol.PublicKeyCredentialCreationOptions `json:"options"`
}

// Asked has the options with which a device asks for any passkey of the site.
type Asked struct {
	Options protocol.PublicKeyCredentialRequestOptions `json:"options"`
}

// Proof is a device's answer to a challenge.
type Proof struct {
	Credential json.RawMessage `json:"credential"` // from PublicKeyCredential.toJSON
	Device
}

func (p *Proof) check() error {
	if len(p.Credential) == 0 || len(p.Credential) > maxCredentialBytes {
		return invalid("credential is missing, or has more than 32 KiB")
	}
	return p.Device.check()
}

// person is an account as go-webauthn sees it.
type person struct {
	*Account
	title string
}

var _ webauthn.User = person{}

// WebAuthnID implements webauthn.User.
func (p person) WebAuthnID() []byte { return []byte(p.ID) }

// WebAuthnName implements webauthn.User. Several realms may share a domain, and this is all that a list of passkeys shows.
func (p person) WebAuthnName() string {
	if p.title == "" {
		return p.Name
	}
	return p.Name + " (" + p.title + ")"
}

// WebAuthnDisplayName implements webauthn.User.
func (p person) WebAuthnDisplayName() string { return p.Name }

// WebAuthnCredentials implements webauthn.User.
func (p person) WebAuthnCredentials() (all []webauthn.Credential) {
	for i := range p.Passkeys {
		all = append(all, p.Passkeys[i].Credential)
	}
	return all
}

func (a *Account) passkey(credential []byte) *Passkey {
	if i := slices.IndexFunc(a.Passkeys, func(p Passkey) bool { return bytes.Equal(p.Credential.ID, credential) }); i >= 0 {
		return &a.Passkeys[i]
	}
	return nil
}

// refusal converts an error of go-webauthn.
func refusal(err error) error {
	text := err.Error()
	if e, ok := errors.AsType[*protocol.Error](err); ok && e.DevInfo != "" {
		text += ": " + e.DevInfo
	}
	return invalid(fmt.Sprintf("the passkey is refused: %.300s", text))
}

// Open says whose an invitation is, and how to create its passkey. It changes nothing.
func (r *Realm) Open(ctx context.Context, code string) (*Opened, error) {
	e, err := r.read(ctx, Request{ID: accountOf(code)})
	if err != nil {
		return nil, err
	}
	i, err := r.redeem(ctx, e, code)
	if err != nil {
		return nil, err
	}
	party, err := r.party()
	if err != nil {
		return nil, err
	}
	r.rename(ctx, e.Account)
	who, exclude := person{e.Account, r.Title}, []protocol.CredentialDescriptor(nil)
	if i.Kind == KindDevice { // A device that has one of them by syncing would overwrite it for the others.
		exclude = webauthn.Credentials(who.WebAuthnCredentials()).CredentialDescriptors()
	}
	creation, _, err := party.BeginRegistration(who, webauthn.WithExclusions(exclude))
	if err != nil {
		return nil, err
	}
	if creation.Response.Challenge, err = r.newChallenge(); err != nil {
		return nil, err
	}
	return &Opened{e.User, e.Name, i.Kind, i.ExpiresAt, creation.Response}, nil
}

// Register uses an invitation up: it stores the passkey that was made with the options of Open, and signs its device in.
func (r *Realm) Register(ctx context.Context, code string, p Proof) (*Tokens, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	made, err := protocol.ParseCredentialCreationResponseBytes(p.Credential)
	if err != nil {
		return nil, refusal(err)
	}
	challenge, err := r.checkChallenge(made.Response.CollectedClientData.Challenge)
	if err != nil {
		return nil, err
	}
	party, err := r.party()
	if err != nil {
		return nil, err
	}
	return r.admit(ctx, accountOf(code), p.Device, func(e *edit) (*Passkey, error) {
		i, err := r.redeem(ctx, e, code)
		if err != nil {
			return nil, err
		}
		c, err := party.CreateCredential(person{Account: e.Account}, webauthn.SessionData{
			Challenge: made.Response.CollectedClientData.Challenge, UserID: []byte(e.ID), UserVerification: protocol.VerificationRequired,
			CredParams: webauthn.CredentialParametersDefault(),
		}, made)
		if err != nil {
			return nil, refusal(err)
		}
		if e.recovered = i.Kind == KindRecovery; e.recovered {
			e.SignOutEverywhere()
			e.Passkeys, e.Answered = nil, nil
		}
		if e.passkey(c.ID) != nil {
			return nil, invalid("the account has this passkey already")
		} else if len(e.Passkeys) >= maxPasskeys {
			return nil, errManyPasskeys
		}
		kept := webauthn.Credential{ID: c.ID, PublicKey: c.PublicKey, Transport: c.Transport, Flags: c.Flags, Authenticator: c.Authenticator}
		e.Passkeys = append(e.Passkeys, Passkey{ID: random(), Name: p.Name, CreatedAt: time.Now().UTC(), Credential: kept})
		return e.passkey(c.ID), e.answer(challenge)
	})
}

// Challenge begins a sign-in. It does not use the Store.
func (r *Realm) Challenge() (*Asked, error) {
	challenge, err := r.newChallenge()
	if err != nil {
		return nil, err
	}
	party, err := r.party()
	if err != nil {
		return nil, err
	}
	assertion, _, err := party.BeginDiscoverableLogin(webauthn.WithChallenge(challenge))
	if err != nil {
		return nil, err
	}
	return &Asked{assertion.Response}, nil
}

// SignIn signs in the device that has answered a Challenge. The signature counter is not judged: synced passkeys have none.
func (r *Realm) SignIn(ctx context.Context, p Proof) (*Tokens, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	asserted, err := protocol.ParseCredentialRequestResponseBytes(p.Credential)
	if err != nil {
		return nil, refusal(err)
	}
	challenge, err := r.checkChallenge(asserted.Response.CollectedClientData.Challenge)
	if err != nil {
		return nil, err
	}
	party, err := r.party()
	if err != nil {
		return nil, err
	}
	return r.admit(ctx, validID(string(asserted.Response.UserHandle)), p.Device, func(e *edit) (*Passkey, error) {
		if e.Account == nil || e.passkey(asserted.RawID) == nil {
			return nil, errNoPasskey
		}
		c, err := party.ValidateLogin(person{Account: e.Account}, webauthn.SessionData{
			Challenge: asserted.Response.CollectedClientData.Challenge, UserID: []byte(e.ID), UserVerification: protocol.VerificationRequired,
		}, asserted)
		if err != nil {
			return nil, refusal(err)
		}
		used := e.passkey(c.ID)
		used.Credential.Flags = c.Flags
		return used, e.answer(challenge)
	})
}

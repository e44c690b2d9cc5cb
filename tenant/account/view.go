package account

import "time"

// View is an account without secrets, as its person, an operator or an export sees it.
type View struct {
	User         string        `json:"user"`
	Name         string        `json:"name"`
	CreatedAt    time.Time     `json:"created_at"`
	InvitedUntil time.Time     `json:"invited_until,omitzero"` // the expiry of an operator's invitation that is not used yet
	Devices      []DeviceView  `json:"devices"`
	Passkeys     []PasskeyView `json:"passkeys"`
}

// DeviceView is a sign-in.
type DeviceView struct {
	ID         string    `json:"id"`
	Name       string    `json:"name,omitempty"`
	Passkey    string    `json:"passkey"` // with which it signed in; it may have been removed
	SignedInAt time.Time `json:"signed_in_at"`
	RenewedAt  time.Time `json:"renewed_at"`
	Current    bool      `json:"current,omitempty"` // It is the device that asks.
}

// PasskeyView is a passkey.
type PasskeyView struct {
	ID        string    `json:"id"`
	Name      string    `json:"name,omitempty"`
	Synced    bool      `json:"synced"` // Its provider has it on other devices too.
	CreatedAt time.Time `json:"created_at"`
	UsedAt    time.Time `json:"used_at"`
}

// View describes the account. asking is a sign-in, or empty.
func (a *Account) View(asking string) View {
	second := func(t time.Time) time.Time { return t.Truncate(time.Second) }
	v := View{User: a.User, Name: a.Name, CreatedAt: second(a.CreatedAt), Devices: []DeviceView{}, Passkeys: []PasskeyView{}}
	for _, i := range a.Invitations {
		if i.By == "" {
			v.InvitedUntil = i.ExpiresAt
		}
	}
	for _, s := range a.SignIns {
		v.Devices = append(v.Devices, DeviceView{s.Device, s.Name, s.Passkey, second(s.CreatedAt), second(s.RenewedAt), s.ID == asking})
	}
	for i := range a.Passkeys {
		p := &a.Passkeys[i]
		v.Passkeys = append(v.Passkeys, PasskeyView{p.ID, p.Name, p.Credential.Flags.BackupState, second(p.CreatedAt), second(p.UsedAt)})
	}
	return v
}

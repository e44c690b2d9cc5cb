package user

import "time"

// Status is whether a user can be reached.
type Status string

// The statuses.
const (
	Online       Status = "online"
	Away         Status = "away"
	InCall       Status = "in_call"
	DoNotDisturb Status = "dnd"
	Offline      Status = "offline"
	Unknown      Status = "unknown" // the user does not exist, or does not show it to who asks
)

// Presence is what others see of a user.
type Presence struct {
	User     string    `json:"user"`
	Name     string    `json:"name,omitempty"`
	Status   Status    `json:"status"`
	LastSeen time.Time `json:"last_seen,omitzero"` // while no device is connected

	Photo         string    `json:"photo,omitempty"`
	KeysChangedAt time.Time `json:"keys_changed_at,omitzero"`
}

// Activity is what the mesh knows of a user's devices.
type Activity struct {
	Connected bool
	Attentive bool // one of the connected devices is not away
	InCall    bool
	LastSeen  time.Time
}

// Presence combines the user's choice with the activity of the devices.
func (u *User) Presence(a Activity) Presence {
	p := Presence{User: u.ID, Name: u.Name, Status: Online, Photo: u.Photo, KeysChangedAt: u.KeysChangedAt}
	switch {
	case u.Status == DoNotDisturb:
		p.Status = DoNotDisturb
	case a.InCall:
		p.Status = InCall
	case !a.Connected:
		p.Status = Offline
	case u.Status == Away || !a.Attentive:
		p.Status = Away
	}
	if !a.Connected && !a.InCall {
		if p.LastSeen = u.LastSeen; a.LastSeen.After(p.LastSeen) {
			p.LastSeen = a.LastSeen
		}
	}
	return p
}

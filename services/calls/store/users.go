package store

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/services/calls/internal/denylist"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// Update changes one user. The user is created if necessary, except by Remove and Dead.
type Update struct {
	User   string      `json:"user"`
	Seen   bool        `json:"seen,omitempty"` // the user asks, not a backend
	Change user.Change `json:"change,omitzero"`
	Where  string      `json:"where,omitempty"` // of the consents that it implies

	// Contacts and Blocked are applied after Change. A host of release 0.4 ignores them.
	Contacts user.ListEdit `json:"contacts,omitzero"`
	Blocked  user.ListEdit `json:"blocked,omitzero"`

	Photo       *[]byte `json:"photo,omitempty"`        // a JPEG; an empty one removes the photo
	KeysChanged bool    `json:"keys_changed,omitempty"` // all passkeys of the user are replaced

	Device string        `json:"device,omitempty"` // is created if necessary
	Push   *user.Address `json:"push,omitempty"`   // its new address
	Remove bool          `json:"remove,omitempty"` // removes the device
	Dead   string        `json:"dead,omitempty"`   // a token or endpoint to forget

	Lost   bool      `json:"lost,omitempty"`  // with Remove: the device stays out
	Issued time.Time `json:"issued,omitzero"` // of the token of the user who asks. A device that stays out is neither created nor changed

	// Verify, with Lost, marks the sign-out as Unknown if nothing is stored of the device.
	Verify bool `json:"verify,omitempty"`

	Token user.TokenID `json:"token,omitempty"` // of the user who asks; it ends when the device is signed out

	TokensFrom int64 `json:"tokens_from,omitempty"` // raises that of the user

	// Restore is what the deny list has of the user, and the database has lost. It is applied first.
	Restore *denylist.Entry `json:"restore,omitempty"`
	// NameBlocks adds those of some users to the blocks whom the user still blocks without a name.
	NameBlocks []string `json:"name_blocks,omitempty"`
}

// Unaddressed is a device that has lost its push address.
type Unaddressed struct {
	User   string `json:"user"`
	Device string `json:"device"`
	Taken  string `json:"taken,omitempty"` // the address's Key, if another user has it now
}

func (s *session) update(up *Update, now time.Time, out *Response) error {
	var found Response
	var others []string // the users from whom the address is taken
	var unaddressed []Unaddressed
	s.lockUser(up, now)
	s.users([]string{up.User}, &found)
	tokens := map[string][]user.TokenID{} // that each device has used
	if up.Device != "" {
		var device, column string
		s.Each(`SELECT id, token FROM devices WHERE user_id = ?`,
			[]any{s.Stored(up.User)}, []any{&device, &column}, func() error {
				for token := range strings.FieldsSeq(column) {
					tokens[device] = append(tokens[device], user.TokenID(token))
				}
				return nil
			})
	}
	var past Response // A device that has turned push off has no row, but a consent.
	if up.Verify {
		s.consents(up.User, &past)
	}
	if up.Push != nil {
		same, args := s.sameInstallation(up.Push)
		var owner, device, push string
		s.Each(`SELECT user_id, id, push FROM devices WHERE `+same+` AND user_id <> ?`,
			append(args, s.Stored(up.User)), []any{&owner, &device, &push}, func() error {
				var a user.Address
				err := json.Unmarshal([]byte(push), &a)
				others = user.Sorted(append(others, s.Plain(owner)))
				unaddressed = append(unaddressed, Unaddressed{s.Plain(owner), device, a.Key()})
				return err
			})
	}
	switch err := s.Send(); {
	case err != nil:
		return err
	case len(found.Users) > 0:
	case up.Remove || up.Dead != "":
		return nil
	default:
		return errIDTaken
	}
	u := &found.Users[0]
	before, was := sqldb.Encode(u), *u
	if up.Restore != nil {
		denylist.KeyOf(s.Project, u.ID).Restore(u, *up.Restore)
		out.Restored = len(u.Unnamed.Marks) > len(was.Unnamed.Marks)
	}
	consents := up.Change.Apply(u)
	if !up.Contacts.IsZero() || !up.Blocked.IsZero() {
		u.Contacts, u.Blocked = up.Contacts.Apply(u.Contacts), up.Blocked.Apply(u.Blocked)
	}
	for _, id := range up.NameBlocks {
		if u.Unnamed.Blocks(id) {
			u.Blocked = user.Sorted(append(u.Blocked, id))
		}
	}
	u.Unnamed.Forget(u.Blocked)
	u.Unnamed.Forget(up.Blocked.Remove)
	switch {
	case len(u.Contacts) > user.MaxList:
		out.Full = "contacts"
		return nil
	case len(u.Blocked) > user.MaxList:
		out.Full = "blocked"
		return nil
	}
	if up.Photo != nil {
		s.setPhoto(u, *up.Photo)
	}
	if up.KeysChanged {
		u.KeysChangedAt = now.UTC().Truncate(time.Second)
	}
	out.Narrowed = len(others) > 0 || u.Unlisted && !was.Unlisted || was.VisibleTo == user.Everyone && u.VisibleTo != user.Everyone ||
		slices.ContainsFunc(was.Contacts, func(id string) bool { return was.ShowsTo(id) && !u.ShowsTo(id) })
	out.Widened = len(u.Blocked) < len(was.Blocked) || was.Status == user.DoNotDisturb && u.Status != was.Status
	u.ExpireKeptTokens(now)
	u.TokensFrom = max(u.TokensFrom, up.TokensFrom)
	switch d := u.Device(up.Device); {
	case up.Device == "":
	case up.Remove:
		if d != nil && d.Push != nil {
			consents = append(consents, user.Consent{Purpose: "push", Device: up.Device})
			out.Unaddressed = []Unaddressed{{User: u.ID, Device: d.ID}}
		}
		if up.Lost {
			unknown := up.Verify && !hasHad(u, past.Consents, up.Device)
			u.Lose(up.Device, now)
			u.LostDevice(up.Device).Unknown = unknown
			u.EndTokens(slices.Concat(tokens[up.Device], u.KeptTokens[up.Device], u.KeptTokens[user.AnyDevice]), now)
			delete(u.KeptTokens, up.Device)
			delete(u.KeptTokens, user.AnyDevice)
		} else {
			u.KeepTokens(up.Device, tokens[up.Device], now)
		}
		s.Exec(`DELETE FROM devices WHERE user_id = ? AND id = ?`, s.Stored(u.ID), up.Device)
	case up.Dead != "":
		if d != nil && d.Push != nil {
			s.setAddress(u.ID, d.ID, d.Push.Without(up.Dead))
		}
	case up.Seen && u.KeepsOut(up.Device, up.Issued):
	default:
		tokens[up.Device] = user.AddTokens(tokens[up.Device], []user.TokenID{up.Token}, now)
		if s.useDevice(u, up.Device, tokens, now); up.Push != nil {
			consents = append(consents, user.Consent{Purpose: "push", Device: up.Device, Given: true})
			s.takeAddress(u.ID, up.Device, up.Push, now)
			out.Unaddressed = unaddressed
		}
	}
	if up.Push != nil || up.Remove {
		u.PushDropped = slices.DeleteFunc(u.PushDropped, func(id string) bool { return id == up.Device })
	}
	if sqldb.Encode(u) != before || up.Push != nil || up.Remove || up.Dead != "" {
		s.saveUser(u, now)
	}
	if u.Name != was.Name {
		s.setWords(Named{s.Stored(u.ID), u.Name})
	}
	s.record(u.ID, consents, up.Where, now)
	s.users(append(others, u.ID), out)
	return nil
}

// hasHad reports whether a user is known to have had a device.
func hasHad(u *user.User, consents []user.Consent, device string) bool {
	lost := u.LostDevice(device)
	return u.Device(device) != nil || u.KeptTokens[device] != nil || lost != nil && !lost.Unknown ||
		slices.ContainsFunc(consents, func(c user.Consent) bool { return c.Device == device })
}

// leastVersion returns the lowest version that a change gives a user.
func (s *session) leastVersion(now time.Time) int64 { return max(sqldb.Millis(now), s.floor+1) }

// saveUser gives a user whose row is locked the next version, and writes the name and the settings. With the time, a
// change after a restore is later than the versions that nodes have in memory.
func (s *session) saveUser(u *user.User, now time.Time) {
	u.Version = max(u.Version+1, s.leastVersion(now))
	s.Exec(`UPDATE users SET name = ?, settings = ?, version = ? WHERE id = ?`,
		u.Name, sqldb.Encode(u.Settings), u.Version, s.Stored(u.ID))
}

// lockUser locks the row of an update's user, which no other transaction changes until this one ends. The version of a new user
// is the time, so it is higher than that of an erased user with the same ID.
func (s *session) lockUser(up *Update, now time.Time) {
	if up.Remove || up.Dead != "" {
		s.Exec(`UPDATE users SET version = version WHERE id = ?`, s.Stored(up.User))
		return
	}
	seen := int64(0)
	if up.Seen {
		seen = sqldb.Millis(now)
	}
	s.Exec(`INSERT INTO users (project, id, name, settings, version, seen_at, used_at) VALUES (?, ?, '', ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET
		seen_at = CASE WHEN excluded.seen_at > users.seen_at THEN excluded.seen_at ELSE users.seen_at END, used_at = excluded.used_at
		WHERE users.project = excluded.project`,
		s.ProjectColumn(), s.Stored(up.User), sqldb.Encode(user.New("", "").Settings), sqldb.Millis(now), seen, sqldb.Millis(now))
}

// useDevice creates a device or notes its use, with all its tokens. A new one has read all earlier events.
func (s *session) useDevice(u *user.User, id string, tokens map[string][]user.TokenID, now time.Time) {
	if u.Device(id) == nil && len(u.Devices) >= user.MaxDevices {
		s.Exec(`DELETE FROM devices WHERE user_id = ? AND id = ?`, s.Stored(u.ID), u.Devices[0].ID)
		u.KeepTokens(u.Devices[0].ID, tokens[u.Devices[0].ID], now)
		u.Devices = u.Devices[1:]
	}
	var column strings.Builder
	for _, token := range tokens[id] {
		column.WriteString(string(token) + " ")
	}
	s.Exec(`INSERT INTO devices (project, user_id, id, push, read_until, used_at, token) VALUES (?, ?, ?, '', ?, ?, ?)
		ON CONFLICT (user_id, id) DO UPDATE SET used_at = excluded.used_at, token = excluded.token`,
		s.ProjectColumn(), s.Stored(u.ID), id, sqldb.Millis(now), sqldb.Millis(now), column.String())
}

// takeAddress gives an address to a device, and takes it from any other of the project: who signs in on a phone must not get the rings of its former user.
func (s *session) takeAddress(owner, device string, a *user.Address, now time.Time) {
	same, args := s.sameInstallation(a)
	least := s.leastVersion(now)
	s.Exec(`UPDATE users SET version = CASE WHEN version < ? THEN ? ELSE version + 1 END
		WHERE id <> ? AND id IN (SELECT user_id FROM devices WHERE `+same+`)`,
		append([]any{least, least, s.Stored(owner)}, args...)...)
	s.Exec(`UPDATE devices SET push = '', push_key = NULL WHERE `+same, args...)
	s.setAddress(owner, device, a)
}

// sameInstallation returns the condition for the project's devices that have one of the tokens of an address, or its endpoint.
func (s *session) sameInstallation(a *user.Address) (condition string, args []any) {
	for _, key := range a.Aliases() {
		args = append(args, pushKey(key))
	}
	condition = `push_key IN ` + sqldb.List(len(args))
	if token := strings.ToLower(a.Token); a.Service == "apns" && len(token) >= 32 { // by the index devices_alert_token
		condition += ` OR lower(substr(push, 28, 32)) = ? AND lower(push) LIKE ?`
		args = append(args, token[:32], `{"service":"apns","token":"`+token+`"%`)
	}
	return `(` + condition + `) AND ` + projectFilter, append(args, s.ProjectColumn())
}

func (s *session) setAddress(owner, device string, a *user.Address) {
	text, key := "", any(nil)
	if a != nil {
		text, key = sqldb.Encode(a), pushKey(a.Key())
	}
	s.Exec(`UPDATE devices SET push = ?, push_key = ? WHERE user_id = ? AND id = ?`, text, key, s.Stored(owner), device)
}

// pushKey is short, because PostgreSQL limits the size of an index's entries.
func pushKey(key string) string {
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:16])
}

// maxConsents is how many of a user's consents for devices are kept: the newest.
const maxConsents = 5 * user.MaxDevices

// record keeps the latest consent for each purpose and device. Giving one again keeps the place and time of the first.
func (s *session) record(owner string, consents []user.Consent, where string, now time.Time) {
	if len(consents) == 0 {
		return
	}
	owner = s.Stored(owner)
	var rows [][]any
	for _, c := range consents {
		rows = append(rows, []any{s.ProjectColumn(), owner, c.Purpose, c.Device, c.Given, where, sqldb.Millis(now)})
	}
	s.Insert(`INSERT INTO consents (project, user_id, purpose, device, given, place, given_at) VALUES %s ON CONFLICT (user_id, purpose, device)
		DO UPDATE SET given = excluded.given, place = excluded.place, given_at = excluded.given_at WHERE consents.given <> excluded.given`, rows)
	s.Exec(`DELETE FROM consents WHERE user_id = ? AND device <> '' AND device NOT IN
		(SELECT device FROM consents WHERE user_id = ? AND device <> '' ORDER BY given_at DESC LIMIT ?)`, owner, owner, maxConsents)
}

// users appends the users that exist. The devices of each are in the order of their last use.
func (s *session) users(ids []string, out *Response) {
	var id, latest, name, settings string
	var device, push *string
	var version, seen int64
	var read *int64
	first := true
	s.Each(`SELECT u.id, u.name, u.settings, u.version, u.seen_at, d.id, d.push, d.read_until FROM users u LEFT JOIN devices d ON d.user_id = u.id
		WHERE u.id IN `+sqldb.List(len(ids))+` AND coalesce(u.project, NULL) = ? ORDER BY u.id, d.used_at`, append(s.AllStored(ids), s.ProjectColumn()),
		[]any{&id, &name, &settings, &version, &seen, &device, &push, &read},
		func() (err error) {
			if first || id != latest {
				first, latest = false, id
				u := user.New(s.Plain(id), name)
				u.Version, u.LastSeen = version, sqldb.TimeOf(seen)
				err = json.Unmarshal([]byte(settings), &u.Settings)
				out.Users = append(out.Users, u)
			}
			if device != nil {
				d := user.Device{ID: *device, ReadUntil: sqldb.TimeOf(*read)}
				if *push != "" {
					err = errors.Join(err, json.Unmarshal([]byte(*push), &d.Push))
				}
				u := &out.Users[len(out.Users)-1]
				u.Devices = append(u.Devices, d)
			}
			return err
		})
}

func (s *session) consents(owner string, out *Response) {
	var c user.Consent
	var at int64
	s.Each(`SELECT purpose, device, given, place, given_at FROM consents WHERE user_id = ? AND project = ? ORDER BY given_at, purpose`,
		[]any{s.Stored(owner), s.ProjectColumn()},
		[]any{&c.Purpose, &c.Device, &c.Given, &c.Where, &at}, func() error {
			c.At = sqldb.TimeOf(at)
			out.Consents = append(out.Consents, c)
			return nil
		})
}

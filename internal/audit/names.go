package audit

import (
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file knows where a line names people.

// These stand for a name in a line.
const (
	erased = "(erased)"
	hidden = "(hidden)" // in the node's own log
)

// movedTo begins the Change of a participant who was sent to another room.
const movedTo = "to="

// isCut reports whether an object may have only the beginning of its last name.
func isCut(object string) bool { return len(object) > maxValue-utf8.UTFMax }

// isRoomLike reports whether an object begins with a name that may be a user's ID, as a personal room's is. Release
// 0.4 also put there what an operator had searched for.
func isRoomLike(parts []string) bool {
	return len(parts) > 1 && (parts[0] == "room" || parts[0] == "call" || parts[0] == "session")
}

func hasParticipant(parts []string) bool { return len(parts) > 3 && parts[2] == "participant" }

// Erase takes an identity out of a line, with the address of its own requests, and reports whether the line had it. A
// user's devices have the identity with a suffix after "#".
func (l *Line) Erase(identity string) bool {
	before, device, escaped := *l, mesh.DevicePrefix(identity), within.Replace(identity)
	if l.Identity == identity || strings.HasPrefix(l.Identity, identity+"#") || strings.HasPrefix(l.Identity, device) {
		l.Identity, l.Address = erased, ""
	}
	parts, cut := strings.Split(l.Object, "/"), isCut(l.Object)
	is := func(i int, name string) bool {
		return parts[i] == name || cut && i == len(parts)-1 && strings.HasPrefix(name, parts[i])
	}
	isDevice := func(prefix string) bool { return strings.HasPrefix(parts[3], prefix) || is(3, prefix) }
	if hasParticipant(parts) && (parts[3] == escaped || isDevice(escaped+"#") || isDevice(within.Replace(device))) {
		parts[3] = erased
	}
	switch {
	case len(parts) == 2 && parts[0] == "user" && is(1, escaped):
		parts[1] = erased
	case isRoomLike(parts) && (parts[1] == escaped || l.Action == SessionRead && strings.EqualFold(parts[1], escaped)):
		parts[1] = erased
	}
	l.Object = strings.Join(parts, "/")
	if l.Change == movedTo+Room(identity) {
		l.Change = movedTo + Room(erased)
	}
	return *l != before
}

// names returns the IDs for which Erase may change a line, except those of which it has only a part.
func (l *Line) names() (ids []string) {
	add := func(name string) {
		ids = append(ids, name)
		for i, r := range name {
			if r == '#' {
				ids = append(ids, name[:i])
			}
		}
	}
	add(l.Identity)
	parts := strings.Split(l.Object, "/")
	if hasParticipant(parts) {
		add(unescaped(parts[3]))
	}
	if isRoomLike(parts) || len(parts) == 2 && parts[0] == "user" {
		ids = append(ids, unescaped(parts[1]), strings.ToLower(unescaped(parts[1])))
	}
	if room, ok := strings.CutPrefix(l.Change, movedTo+Room("")); ok {
		ids = append(ids, unescaped(room))
	}
	return ids
}

func unescaped(part string) string {
	name, _ := url.PathUnescape(part) // A name that is cut within an escape is empty.
	return name
}

// CutKey stands for a name of which a line has too little for its NameKey.
const CutKey = "#"

// NameKey returns what an ID shares with each form of it that Erase finds: that of a device, or one in another case.
func NameKey(id string) string {
	const keyRunes = 32 // fewer than mesh.DevicePrefix leaves
	id, _, _ = strings.Cut(id, "#")
	key := []rune(strings.ToLower(strings.ToUpper(id)))
	return "=" + string(key[:min(len(key), keyRunes)])
}

// NameKeys returns the keys of the four places where a line may name people, or "" for each that names nobody. Erase
// changes a line only if one of them is the NameKey of the ID, or CutKey.
func (l *Line) NameKeys() (keys [4]string) {
	set := func(place int, name string, cut bool) {
		switch {
		case name == erased:
		case cut:
			keys[place] = CutKey
		case name != "":
			keys[place] = NameKey(name)
		}
	}
	parts, cut := strings.Split(l.Object, "/"), isCut(l.Object)
	set(0, l.Identity, false)
	if isRoomLike(parts) || len(parts) == 2 && parts[0] == "user" {
		set(1, unescaped(parts[1]), cut && len(parts) == 2)
	}
	if hasParticipant(parts) {
		set(2, unescaped(parts[3]), cut && len(parts) == 4)
	}
	if room, ok := strings.CutPrefix(l.Change, movedTo+Room("")); ok {
		set(3, unescaped(room), false)
	}
	return keys
}

// anonymous returns a line without its users and participants, and without the address of their own requests.
func (l *Line) anonymous() *Line {
	out, parts := *l, strings.Split(l.Object, "/")
	if l.Identity != "" {
		out.Identity, out.Address = hidden, ""
	}
	if hasParticipant(parts) {
		parts[3] = hidden
	} else if len(parts) > 1 && parts[0] == "user" {
		parts[1] = hidden
	}
	out.Object = strings.Join(parts, "/")
	return &out
}

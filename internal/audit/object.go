package audit

import "strings"

// within escapes a name for use inside an object: a room named "a/participant/b" must differ from participant b of room a.
var within = strings.NewReplacer("%", "%25", "/", "%2F")

// Room returns the object name of a room.
func Room(name string) string { return "room/" + within.Replace(name) }

// Participant returns the object name of a participant.
func Participant(room, identity string) string {
	return Room(room) + "/participant/" + within.Replace(identity)
}

// Source returns the object name of a participant's source.
func Source(room, identity, source string) string {
	return Participant(room, identity) + "/source/" + within.Replace(source)
}

// User returns the object name of a user's account.
func User(id string) string { return "user/" + within.Replace(id) }

// Operator returns the object name of a named operator.
func Operator(id string) string { return "operator/" + within.Replace(id) }

// Project returns the object name of a project.
func Project(id string) string { return "project/" + within.Replace(id) }

// Key returns the object name of an API key.
func Key(id string) string { return "key/" + within.Replace(id) }

// Session returns the object name of a session's timeline.
func Session(id string) string { return "session/" + within.Replace(id) }

// Call returns the object name of a call whose room is not known.
func Call(id string) string { return "call/" + within.Replace(id) }

// Link returns the object name of a link to a meeting. The ID does not reveal its code.
func Link(id string) string { return "link/" + within.Replace(id) }

// Ingress returns the object name of an ingress.
func Ingress(id string) string { return "ingress/" + within.Replace(id) }

// Recording returns the object name of a recording. room is empty if the request names the recording alone.
func Recording(room, id string) string {
	if room == "" {
		return "recording/" + within.Replace(id)
	}
	return Room(room) + "/recording/" + within.Replace(id)
}

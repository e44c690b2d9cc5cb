package kv

import "strings"

// keeping says what a node does with the records of a space that it has, and its group lacks.
type keeping int

const (
	keepNone    keeping = iota // They are not in the node's copy.
	keepAbsent                 // It adds the keys that the group lacks. Nobody deletes one.
	keepOnce                   // The same, but only to a group of another origin: its own has deleted them.
	keepHighest                // The highest version holds, and counts for reads before it is committed.
)

// space is the part of the store that one user has.
type space struct {
	quota int // bytes of keys and values; the leader refuses growth beyond it
	keep  keeping
	ended uint64 // if set, a record of this version or a higher one marks what has ended, and takes no quota
}

// EndedProject is added to the version of a project that is gone. It is part of the stored format.
const EndedProject = 1 << 62

// defaultQuota is that of the spaces that are not listed, such as the shared configuration's.
const defaultQuota = 1 << 20

// spaces has the users of the store, by the first part of their keys.
var spaces = map[string]space{
	"project": {quota: 20 << 20, keep: keepAbsent, ended: EndedProject}, // package registry
	"revoked": {quota: 80 << 20, keep: keepHighest},                     // package revocation
	"ingress": {quota: 16 << 20, keep: keepOnce},                        // package ingress
	"deleted": {quota: 4 << 20},                                         // tombstones of rooms
	"calls":   {quota: 10 << 20},                                        // the database, and the deny list
	"origin":  {quota: defaultQuota, keep: keepAbsent},                  // see originPrefix
}

// keptSpaces are those of a node's copy, in the order in which a group gets them.
var keptSpaces = []string{"project", "ingress", "origin", "revoked"}

// SpaceOf returns the name of a key's space.
func SpaceOf(key string) string {
	name, _, _ := strings.Cut(key, "/")
	return name
}

func spaceOf(key string) space {
	if s, listed := spaces[SpaceOf(key)]; listed {
		return s
	}
	return space{quota: defaultQuota}
}

// counted returns what a record takes of its space's quota.
func (r Record) counted() int {
	if ended := spaceOf(r.Key).ended; ended != 0 && r.Version >= ended {
		return 0
	}
	return r.Size()
}

package token

import (
	"crypto/rand"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// keyPrefix begins the API keys that the mesh makes: mpk_shop_Ab3dEf6hJk9m. No key of a configuration file has that form. So a token's key says
// which project it is for, also after the key was withdrawn.
const (
	keyPrefix      = "mpk_"
	keyRandomBytes = 12
)

// NewKey returns a new API key of a project, and its secret. The key sorts after those that the project has, so that Keys.SignerFor, on nodes of any
// release, keeps its choice.
func NewKey(p mesh.Project, has ...string) (key, secret string) {
	prefix, secret := keyPrefix+p.String()+"_", rand.Text()+rand.Text()
	if len(has) == 0 {
		return mesh.NewID(prefix), secret
	}
	return mesh.NewIDAfter(prefix, slices.Max(has)), secret
}

// ProjectOf returns the project of an API key.
func ProjectOf(key string) mesh.Project {
	p, _ := madeFor(key)
	return p
}

// IsMade reports whether an API key has the form of those from NewKey.
func IsMade(key string) bool {
	_, made := madeFor(key)
	return made
}

func madeFor(key string) (mesh.Project, bool) {
	rest, ok := strings.CutPrefix(key, keyPrefix)
	if !ok {
		return mesh.DefaultProject, false
	}
	id, random, _ := strings.Cut(rest, "_")
	p, err := mesh.ParseProject(id)
	if err != nil || len(random) != keyRandomBytes {
		return mesh.DefaultProject, false
	}
	return p, true
}

// Room returns the room that the token names, or "" if it names none. The name has not been checked.
func (c *Claims) Room() mesh.RoomName { return c.Project.Room(c.Grant.Room) }

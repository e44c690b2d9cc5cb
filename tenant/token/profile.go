package token

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"maps"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// maxProfileBytes limits name, metadata and attributes in a token created by WithProfile, unless the token that it
// comes from had more. Clients send tokens in the request URL, for which proxies allow 8 kB by default.
const maxProfileBytes = 1 << 10

// profileGrowth is the space in such a longer token for the small attributes that clients set about their media.
const profileGrowth = 128

// Profile returns a hash of the bearer's name, metadata and attributes in the token. It is never 0. Tokens created by WithProfile
// keep the hash of the original token.
func (c *Claims) Profile() uint64 {
	if c.profile != 0 {
		return c.profile
	}
	b, _ := json.Marshal([]any{c.Name, c.Metadata, c.Attributes}) // strings can always be encoded, and keys are sorted
	sum := sha256.Sum256(append(b, c.Guest...))                   // two guests with one link have no profile in common
	return max(1, binary.BigEndian.Uint64(sum[:]))
}

// Renewed reports whether a node has put the name, metadata and attributes into the token, by WithProfile.
func (c *Claims) Renewed() bool { return c.profile != 0 }

// WithProfile returns the claims with an updated name, metadata and attributes. Values that are too long are omitted; the node must
// store them.
func (c *Claims) WithProfile(name, metadata string, attributes map[string]string) Claims {
	d := *c.Clone()
	d.profile = c.Profile()
	d.Name, d.Metadata, d.Attributes = "", "", nil
	left := max(maxProfileBytes, len(c.Name)+len(c.Metadata)+mesh.AttributesBytes(c.Attributes)+profileGrowth)
	if len(name) <= left {
		d.Name, left = name, left-len(name)
	}
	if len(metadata) <= left {
		d.Metadata, left = metadata, left-len(metadata)
	}
	if mesh.AttributesBytes(attributes) <= left {
		d.Attributes = maps.Clone(attributes)
	}
	return d
}

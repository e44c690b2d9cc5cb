package token

import (
	"errors"
	"fmt"
	"maps"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// MinSecretLength is the minimum length of an API secret in bytes: the output size of SHA-256 (RFC 7518 §3.2).
const MinSecretLength = 32

// The API key of 'meridian dev'. DevSecret is what LiveKit's quickstarts, examples and 'lk --dev' sign with. It is too short for a
// configuration, so DevLongSecret stands there, and whoever has that key accepts both. Everybody knows both: dev listens on loopback only.
const (
	DevKey        = "devkey"
	DevSecret     = "secret"
	DevLongSecret = "devsecret-devsecret-devsecret-32ch"
)

// Keys maps API keys to their secrets.
type Keys map[string]string

// secrets returns the secrets with which tokens of a key may be signed; none if the key is unknown.
func (k Keys) secrets(key string) []string {
	switch secret := k[key]; {
	case secret == "":
		return nil
	case key == DevKey && secret == DevLongSecret:
		return []string{secret, DevSecret}
	default:
		return []string{secret}
	}
}

// SignerFor returns the key and secret for signing new tokens of a project: the preferred key if the project has it, otherwise its alphabetically
// first. Keys of the configuration come before those that the mesh has made. Both are empty if the project has no keys. For the key of
// 'meridian dev', the secret is the one that examples verify with.
func (k Keys) SignerFor(p mesh.Project, preferred string) (key, secret string) {
	if _, ok := k[preferred]; ok && ProjectOf(preferred) == p {
		key = preferred
	} else {
		key = k.first(p)
	}
	secret = k[key]
	if key == DevKey && secret == DevLongSecret {
		secret = DevSecret
	}
	return key, secret
}

func (k Keys) first(p mesh.Project) (first string) {
	firstMade := true
	for key := range k {
		if of, made := madeFor(key); of == p && (first == "" || firstMade && !made || firstMade == made && key < first) {
			first, firstMade = key, made
		}
	}
	return first
}

// Equal reports whether both hold the same keys and secrets.
func (k Keys) Equal(other Keys) bool { return maps.Equal(k, other) }

// Validate returns all problems of the keys: there must be at least one, none may be empty, and every secret needs at least
// MinSecretLength bytes. The error never contains secrets.
func (k Keys) Validate() error { return k.Check(false) }

// Check is Validate, but with allowShort any secret that is not empty will do.
func (k Keys) Check(allowShort bool) error {
	if len(k) == 0 {
		return errors.New("token: no API key is configured")
	}
	var problems []error
	for key, secret := range k {
		if key == "" {
			problems = append(problems, errors.New("token: an API key is empty"))
		}
		if secret == "" || len(secret) < MinSecretLength && !allowShort {
			problems = append(problems, fmt.Errorf("token: the secret of API key %q has %d bytes, at least %d are required", key, len(secret), MinSecretLength))
		}
	}
	return errors.Join(problems...)
}

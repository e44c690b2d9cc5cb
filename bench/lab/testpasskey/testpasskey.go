// Package testpasskey is an authenticator of WebAuthn in software, with one passkey. It answers as a browser's PublicKeyCredential.toJSON does.
//
// # Goroutines
//
// None.
package testpasskey

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"
)

// The flags of authenticator data (Web Authentication §6.1).
const (
	userPresent  = 0x01
	userVerified = 0x04
	attested     = 0x40
)

// Passkey is a credential. A copy may be changed, to answer wrongly.
type Passkey struct {
	Origin     string // of the page that asks
	RP         string // ID of the relying party
	Handle     string // of its user, in base64url
	Unverified bool   // The person only touches the authenticator.

	id  []byte
	key *ecdsa.PrivateKey
}

type options struct {
	Challenge string
	RP, User  struct{ ID string }
}

func must[T any](v T, err error) T {
	if err != nil {
		panic("testpasskey: " + err.Error())
	}
	return v
}

func parse(text []byte) (o options) {
	must(0, json.Unmarshal(text, &o))
	return o
}

var encode = base64.RawURLEncoding.EncodeToString

// Create makes a passkey for the JSON of creation options, and returns its answer. It panics if that is no JSON.
func Create(origin string, creation []byte) (*Passkey, json.RawMessage) {
	return FromSeed(rand.Text(), origin).Register(creation)
}

// FromSeed returns the passkey whose ID and key follow from a seed. It lacks RP and Handle until it is registered.
func FromSeed(seed, origin string) *Passkey {
	id, key := sha256.Sum256([]byte("id "+seed)), sha256.Sum256([]byte("key "+seed))
	return &Passkey{Origin: origin, id: id[:], key: must(ecdsa.ParseRawPrivateKey(elliptic.P256(), key[:]))}
}

// Register is Create for a passkey of FromSeed.
func (p *Passkey) Register(creation []byte) (*Passkey, json.RawMessage) {
	o := parse(creation)
	p.RP, p.Handle = o.RP.ID, o.User.ID
	point := must(p.key.PublicKey.Bytes())
	// CBOR of {kty: EC2, alg: ES256, crv: P-256, x, y} (RFC 9053 §7.1.1), and of an attestation of the format "none".
	key := slices.Concat([]byte("\xa5\x01\x02\x03\x26\x20\x01\x21\x58\x20"), point[1:33], []byte("\x22\x58\x20"), point[33:])
	data := slices.Concat(p.data(attested), make([]byte, 16), []byte{0, byte(len(p.id))}, p.id, key)
	object := slices.Concat([]byte("\xa3\x63fmt\x64none\x67attStmt\xa0\x68authData\x58"), []byte{byte(len(data))}, data)
	return p, p.credential(map[string]any{"clientDataJSON": encode(p.client("webauthn.create", o)), "attestationObject": encode(object)})
}

// Get answers the JSON of request options. It panics if that is no JSON.
func (p *Passkey) Get(request []byte) json.RawMessage {
	client, data := p.client("webauthn.get", parse(request)), p.data(0)
	clientSum := sha256.Sum256(client)
	sum := sha256.Sum256(slices.Concat(data, clientSum[:]))
	return p.credential(map[string]any{
		"clientDataJSON": encode(client), "authenticatorData": encode(data), "userHandle": p.Handle,
		"signature": encode(must(ecdsa.SignASN1(rand.Reader, p.key, sum[:]))),
	})
}

func (p *Passkey) client(kind string, o options) []byte {
	return must(json.Marshal(map[string]any{"type": kind, "challenge": o.Challenge, "origin": p.Origin}))
}

func (p *Passkey) data(flags byte) []byte {
	if flags |= userPresent; !p.Unverified {
		flags |= userVerified
	}
	sum := sha256.Sum256([]byte(p.RP))
	return append(sum[:], flags, 0, 0, 0, 0)
}

func (p *Passkey) credential(response map[string]any) json.RawMessage {
	return must(json.Marshal(map[string]any{"id": encode(p.id), "rawId": encode(p.id), "type": "public-key", "response": response, "clientExtensionResults": struct{}{}}))
}

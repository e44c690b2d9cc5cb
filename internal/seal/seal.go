// Package seal derives the keys that encrypt records at rest: HKDF (RFC 5869), and AES-256-GCM with random nonces (NIST SP 800-38D §8.2.2).
package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
)

// Key encrypts and decrypts. Its nonce is nil.
type Key struct {
	cipher.AEAD
	ID string // tells keys apart; not secret
}

// NewKey derives the key for a purpose, which is part of the stored format.
func NewKey(secret, purpose string) (Key, error) {
	const keyBytes, idBytes = 32, 8
	derived, err := hkdf.Key(sha256.New, []byte(secret), nil, purpose, keyBytes+idBytes)
	if err != nil {
		return Key{}, err
	}
	block, err := aes.NewCipher(derived[:keyBytes])
	if err != nil {
		return Key{}, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	return Key{aead, hex.EncodeToString(derived[keyBytes:])}, err
}

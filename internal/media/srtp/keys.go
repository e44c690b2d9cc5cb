package srtp

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha1" // #nosec G505 -- see aesCM
)

// Profile is how the RTP and RTCP of a connection are encrypted and authenticated.
type Profile uint8

// The profiles.
const (
	AES128GCM Profile = iota + 1 // AEAD_AES_128_GCM (RFC 7714)
	AES128CM                     // AES128_CM_HMAC_SHA1_80 (RFC 3711), which all clients have (RFC 8827 §6.5)
)

// Sizes in bytes (RFC 7714 §12, RFC 3711 §8.2).
const (
	KeyBytes     = 16
	gcmSaltBytes = 12
	cmSaltBytes  = 14
)

// SaltBytes returns the size of the master salt.
func (p Profile) SaltBytes() int {
	if p == AES128CM {
		return cmSaltBytes
	}
	return gcmSaltBytes
}

// Key has the session keys for the RTP or the RTCP of one direction of a connection.
type Key struct {
	profile Profile
	of      Use
	key     [KeyBytes]byte
	salt    [cmSaltBytes]byte // AES-GCM has a shorter one
	auth    [sha1.Size]byte   // unused by AES-GCM
}

// Use is the first of the three key derivation labels (RFC 3711 §4.3.1) for RTP or RTCP. The labels stand for
// encryption, authentication and salt, in this order.
type Use byte

// The uses.
const (
	ForRTP  Use = 0
	ForRTCP Use = 3
)

// Derive derives session keys and salt from a master key of KeyBytes and its salt (RFC 3711 §4.3.3, RFC 7714
// §11), with a key derivation rate of 0.
func Derive(p Profile, key, salt []byte, of Use) Key {
	out := Key{profile: p, of: of}
	block := mustAES(key)
	stream := func(label Use, to []byte) {
		for i := 0; len(to) > 0; i++ {
			var x [aes.BlockSize]byte // salt xor label, block counter
			copy(x[:], salt)
			x[7] ^= byte(label)
			x[15] = byte(i)
			block.Encrypt(x[:], x[:])
			to = to[copy(to, x[:]):]
		}
	}
	stream(of, out.key[:])
	stream(of+1, out.auth[:])
	stream(of+2, out.salt[:p.SaltBytes()])
	return out
}

// mustAES returns the cipher of a key of KeyBytes.
func mustAES(key []byte) cipher.Block {
	block, err := aes.NewCipher(key)
	if err != nil {
		panic(err) // for the length of the key only
	}
	return block
}

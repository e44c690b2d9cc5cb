package framekey

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"net/url"
	"strings"

	"github.com/meridian-sfu/meridian/services/recording/track"
)

// ErrKey reports a frame that this key did not encrypt, or that is damaged.
var ErrKey = errors.New("the key does not fit")

const (
	salt       = "LKFrameEncryptionKey"
	iterations = 100_000
	keyBytes   = 16
	ivBytes    = 12

	metadataMagic = "LKTS" // ends the metadata that a client may append to an encrypted frame of video
)

// Key is the key of a call.
type Key struct{ gcm cipher.AEAD }

// New derives the key from a passphrase, or from a link to a call whose fragment has one: https://…#key=PASSPHRASE.
func New(secret string) (*Key, error) {
	if page, fragment, ok := strings.Cut(secret, "#"); ok && (page == "" || strings.Contains(page, "://")) {
		if values, _ := url.ParseQuery(fragment); values.Get("key") != "" {
			secret = values.Get("key")
		}
	}
	key, err := pbkdf2.Key(sha256.New, secret, []byte(salt), iterations, keyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	return &Key{gcm}, err
}

// Decrypt returns the clear form of a frame of a file. The error wraps ErrKey or matroska.ErrFormat.
func (k *Key) Decrypt(info track.Info, frame []byte) ([]byte, error) {
	return info.Decrypt(frame, func(b []byte) ([]byte, error) { return k.open(info.Codec, b) })
}

func (k *Key) open(codec string, frame []byte) ([]byte, error) {
	if rest, ok := bytes.CutSuffix(frame, []byte(metadataMagic)); ok && len(rest) > 0 {
		frame = frame[:max(0, len(frame)-int(^rest[len(rest)-1]))] // its whole length, inverted, precedes the magic
	}
	n := headerBytes(codec, frame)
	if n > len(frame) {
		return nil, ErrKey
	}
	header, body := frame[:n:n], frame[n:]
	if codec == track.H264 || codec == track.H265 {
		body = bytes.ReplaceAll(body, []byte{0, 0, 3}, []byte{0, 0})
		// A NAL unit cannot end in a zero, so a packetizer may have dropped the index of key 0.
		if bytes.HasSuffix(body, []byte{ivBytes}) {
			body = append(body, 0)
		}
	}
	if !hasTrailer(body) {
		return nil, ErrKey
	}
	end := len(body) - 2 - ivBytes
	plain, err := k.gcm.Open(bytes.Clone(header), body[end:end+ivBytes], body[:end], header)
	if err != nil {
		return nil, ErrKey
	}
	return plain, nil
}

func hasTrailer(body []byte) bool {
	return len(body) >= ivBytes+2 && body[len(body)-2] == ivBytes
}

// headerBytes returns the length of the clear header, which may exceed the frame.
func headerBytes(codec string, frame []byte) int {
	switch codec {
	case track.VP8:
		if len(frame) > 0 && frame[0]&1 == 0 { // RFC 6386 §9.1
			return 10
		}
		return 3
	case track.VP9, track.AV1:
		return 0
	case track.H264, track.H265:
		for at := 0; ; {
			i := bytes.Index(frame[at:], []byte{0, 0, 1})
			if at += i + 3; i < 0 || at == len(frame) {
				return len(frame) + 1
			}
			if isSlice(codec, frame[at]) {
				return at + 2
			}
		}
	}
	return 1
}

func isSlice(codec string, header byte) bool {
	if codec == track.H264 {
		return header&0x1f == 1 || header&0x1f == 5
	}
	kind := header >> 1 & 0x3f
	return kind <= 9 || kind >= 16 && kind <= 21
}

// Package framekey decrypts frames that a LiveKit client encrypted end to end with a passphrase. It is pure.
//
//	clear header │ AES-GCM of the rest, with the header as additional data │ IV │ length of the IV │ index of the key
//
// The header has 1 byte for audio, 10 for a keyframe and 3 for another frame of VP8, and none for VP9. For H.264 and H.265 it ends two
// bytes into the first slice, and what follows is escaped like any NAL unit. The server SDK for Go would bring a whole
// client along for these few lines.
//
// # Entry points
//
// New and Key.Decrypt.
//
// # Goroutines
//
// None. A Key is safe for concurrent use.
//
// # References
//
// livekit-client 2.23, src/e2ee: KeyProvider.ts (ExternalE2EEKeyProvider, which never ratchets), utils.ts (deriveKeys), constants.ts,
// worker/FrameCryptor.ts and worker/naluUtils.ts.
package framekey

// Package srtp encrypts and authenticates RTP and RTCP with the two profiles that browsers negotiate: AES128_CM_HMAC_SHA1_80 (RFC
// 3711), which everybody has, and AEAD_AES_128_GCM (RFC 7714), which takes a sixth of the processor time.
//
//	master key and salt ─ Derive ─▶ Key ─┬▶ Sealer      encrypts RTP and RTCP
//	                                     ├▶ Opener      decrypts RTP
//	                                     └▶ RTCPOpener  decrypts RTCP, and rejects replays
//
// Callers of Sealer and Opener keep a Window for each SSRC, which tells the index of a packet, and whether it was used before. Nothing
// is allocated for a packet. There are no goroutines.
package srtp

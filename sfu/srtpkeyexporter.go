package sfu

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"hash"
	"slices"
	"sync"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/prf"
	"github.com/pion/dtls/v3/pkg/protocol/extension"
	"github.com/pion/dtls/v3/pkg/protocol/handshake"
	"github.com/pion/webrtc/v4"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/sfu/handover"
)

// srtpKeyExporter derives the SRTP keys of one DTLS 1.2 connection. Pion does not export them. But its key log has the
// master secret and the client's random, and the ServerHello has the rest: random, cipher suite, SRTP profile. Where the
// node is the server, Pion reports the ServerHello it sends; where the client is, it is read as it arrives.
//
//	master secret, randoms ─▶ exporter "EXTRACTOR-dtls_srtp" (RFC 5705, 5764 §4.2) ─▶ master key and salt of each side
//	                       ─▶ key derivation with AES-CM (RFC 3711 §4.3) ─▶ session keys and salt (RFC 7714 §11)
//
// Settings limit the handshake to what is known here: see cipherSuites and newSettings.
type srtpKeyExporter struct {
	mu           sync.Mutex
	serverRandom [handshake.RandomLength]byte // guarded by mu; of the ServerHello
	hash         func() hash.Hash             // guarded by mu; of the cipher suite's PRF; nil before the ServerHello
	profile      srtp.Profile                 // guarded by mu; 0 if none was negotiated
	isClient     bool                         // guarded by mu; the node is the DTLS client
	suite        dtls.CipherSuiteID           // guarded by mu
	session      handover.Keys                // guarded by mu; what the keys below were derived from
	rtpKey       srtp.Key                     // guarded by mu; for the RTP the node sends
	rtcpKey      srtp.Key                     // guarded by mu; for the RTCP the node sends
	derived      bool                         // guarded by mu; the keys above are set

	receive func(rtp, rtcp srtp.Key) // called with the keys of the client at the end of the handshake; may be nil
	observe func(handover.Keys)      // called at the same time; may be nil
}

// attach registers k for the next connection that is created with e.
func (k *srtpKeyExporter) attach(e *webrtc.SettingEngine) {
	e.SetDTLSKeyLogWriter(k)
	e.SetDTLSServerHelloMessageHook(k.sent)
}

// sendKeys returns the keys for the RTP and RTCP the node sends. ok is false before the handshake has ended.
func (k *srtpKeyExporter) sendKeys() (media, reports srtp.Key, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.rtpKey, k.rtcpKey, k.derived
}

// sent takes the ServerHello that the node is about to send.
func (k *srtpKeyExporter) sent(m handshake.MessageServerHello) handshake.Message {
	k.note(&m, false)
	return &m
}

// received takes a packet of the client that is neither RTP nor RTCP, and notes a ServerHello, with which a server's
// first flight begins:
//
//	| type=22 | version | epoch=0 | number | length | type=2 | length | number | offset | length | ServerHello
//	 0         1         3         5        11       13       14       17       19       22       25
func (k *srtpKeyExporter) received(b []byte) {
	const head = 25
	if len(b) < head || b[0] != 22 || b[3] != 0 || b[4] != 0 || b[13] != byte(handshake.TypeServerHello) {
		return
	}
	size := int(b[22])<<16 | int(b[23])<<8 | int(b[24])
	var m handshake.MessageServerHello
	if size > len(b)-head || m.Unmarshal(b[head:head+size]) != nil {
		return // Pion rejects it as well
	}
	k.note(&m, true)
}

// note takes the ServerHello of the node, or the first one of the client.
func (k *srtpKeyExporter) note(m *handshake.MessageServerHello, isClient bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	random := m.Random.MarshalFixed()
	if k.hash != nil && isClient || k.derived && random == k.serverRandom || m.CipherSuiteID == nil {
		return
	}
	k.serverRandom, k.hash, k.profile, k.isClient, k.derived = random, prfHash(dtls.CipherSuiteID(*m.CipherSuiteID)), 0, isClient, false
	k.suite = dtls.CipherSuiteID(*m.CipherSuiteID)
	for _, x := range m.Extensions {
		use, ok := x.(*extension.UseSRTP)
		if !ok || len(use.ProtectionProfiles) != 1 {
			continue
		}
		switch use.ProtectionProfiles[0] {
		case dtls.SRTP_AEAD_AES_128_GCM:
			k.profile = srtp.AES128GCM
		case dtls.SRTP_AES128_CM_HMAC_SHA1_80:
			k.profile = srtp.AES128CM
		}
	}
}

// cipherSuites are the cipher suites that are negotiated. The key exporter must know the hash of their pseudo-random
// function (RFC 5246 §5, RFC 5289).
var cipherSuites = []struct {
	id   dtls.CipherSuiteID
	hash func() hash.Hash
}{
	{dtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, sha256.New},
	{dtls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, sha256.New},
	{dtls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, sha256.New},
	{dtls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, sha256.New},
	{dtls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA, sha256.New},
	{dtls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA, sha256.New},
	{dtls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, sha512.New384},
	{dtls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, sha512.New384},
}

// prfHash returns the hash of a cipher suite's pseudo-random function, or nil for a suite that is not negotiated.
func prfHash(id dtls.CipherSuiteID) func() hash.Hash {
	for _, s := range cipherSuites {
		if s.id == id {
			return s.hash
		}
	}
	return nil
}

// Write takes a line of the key log: "CLIENT_RANDOM <random> <master secret>", in hexadecimal. It never fails.
func (k *srtpKeyExporter) Write(line []byte) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	fields := bytes.Fields(line)
	if k.hash == nil || k.profile == 0 || len(fields) != 3 || string(fields[0]) != "CLIENT_RANDOM" {
		return len(line), nil
	}
	var random [handshake.RandomLength]byte
	var master [48]byte
	defer clear(master[:])
	if !decodeHex(random[:], fields[1]) || !decodeHex(master[:], fields[2]) {
		return len(line), nil
	}
	seed := append([]byte("EXTRACTOR-dtls_srtp"), random[:]...)
	seed = append(seed, k.serverRandom[:]...)
	session := handover.Keys{Profile: k.profile}
	var err error
	if session.SRTP, err = prf.PHash(master[:], seed, 2*(srtp.KeyBytes+k.profile.SaltBytes()), k.hash); err != nil {
		return len(line), nil // setupSRTP reports that there are no keys
	}
	if !k.isClient && (k.suite == dtls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 || k.suite == dtls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256) {
		seed = slices.Concat([]byte("key expansion"), k.serverRandom[:], random[:])
		session.Records, _ = prf.PHash(master[:], seed, handover.RecordKeyBytes, k.hash) // without them the session is not handed over
	}
	k.useLocked(session)
	return len(line), nil
}

// use takes the keys of a session that another node has made.
func (k *srtpKeyExporter) use(session handover.Keys) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.useLocked(session)
}

func (k *srtpKeyExporter) useLocked(session handover.Keys) {
	keys, salts, n := session.SRTP[:2*srtp.KeyBytes], session.SRTP[2*srtp.KeyBytes:], session.Profile.SaltBytes()
	ours, theirs := 1, 0
	if k.isClient {
		ours, theirs = theirs, ours
	}
	derive := func(side int, of srtp.Use) srtp.Key {
		return srtp.Derive(session.Profile, keys[side*srtp.KeyBytes:][:srtp.KeyBytes], salts[side*n:][:n], of)
	}
	k.session, k.rtpKey, k.rtcpKey, k.derived = session, derive(ours, srtp.ForRTP), derive(ours, srtp.ForRTCP), true
	if k.receive != nil {
		k.receive(derive(theirs, srtp.ForRTP), derive(theirs, srtp.ForRTCP))
	}
	if k.observe != nil {
		k.observe(session)
	}
}

// sessionKeys returns the keys of the session; zero before the handshake has ended.
func (k *srtpKeyExporter) sessionKeys() handover.Keys {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.session
}

func decodeHex(to, text []byte) bool {
	if hex.DecodedLen(len(text)) != len(to) {
		return false
	}
	_, err := hex.Decode(to, text)
	return err == nil
}

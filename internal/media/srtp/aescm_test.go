package srtp

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtp"
	pion "github.com/pion/srtp/v3"
	"github.com/stretchr/testify/require"
)

// testKey returns a session key, and Pion's implementation with the same master key.
func testKey(t testing.TB, p Profile, of Use) (Key, *pion.Context) {
	t.Helper()
	key, salt, theirs := bytes.Repeat([]byte{0x5a}, KeyBytes), bytes.Repeat([]byte{0x5b}, p.SaltBytes()), pion.ProtectionProfileAeadAes128Gcm
	if p == AES128CM {
		theirs = pion.ProtectionProfileAes128CmHmacSha1_80
	}
	c, err := pion.CreateContext(key, salt, theirs)
	require.NoError(t, err)
	return Derive(p, key, salt, of), c
}

func unhex(t testing.TB, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	require.NoError(t, err)
	return b
}

// The key stream and the session keys are those of RFC 3711 B.2 and B.3.
func TestAESCMVectors(t *testing.T) {
	c := newAESCM(mustAES(unhex(t, "2B7E151628AED2A6ABF7158809CF4F3C")), Key{salt: [cmSaltBytes]byte(unhex(t, "F0F1F2F3F4F5F6F7F8F9FAFBFCFD"))})
	stream := make([]byte, 0xff02*16)
	c.crypt(stream, stream, make([]byte, nonceBytes))
	require.Equal(t, unhex(t, "E03EAD0935C95E80E166B16DD92B4EB4 D23513162B02D0F72A43A2FE4A5F97AB 41E95B3BB0A2E8DD477901E4FCA894C0"), stream[:48])
	require.Equal(t, unhex(t, "EC8CDF7398607CB0F2D21675EA9EA1E4 362B7C3C6773516318A077D7FC5073AE 6A2CC3787889374FBEB4C81B17BA6C44"), stream[0xfeff*16:])

	k := Derive(AES128CM, unhex(t, "E1F97A0D3E018BE0D64FA32C06DE4139"), unhex(t, "0EC675AD498AFEEBB6960B3AABE6"), ForRTP)
	require.Equal(t, unhex(t, "C61E7A93744F39EE10734AFE3FF7A087"), k.key[:])
	require.Equal(t, unhex(t, "30CBBC08863D8C85D49DB34A9AE1"), k.salt[:])
	require.Equal(t, unhex(t, "CEBE321F6FF7716B6FD4AB49AF256A156D38BAA4"), k.auth[:])
}

// Packets of all sizes are the same as Pion's, and are opened only if nothing in them was changed.
func TestSealersSealLikePion(t *testing.T) {
	for _, p := range []Profile{AES128GCM, AES128CM} {
		k, theirs := testKey(t, p, ForRTP)
		seals, opens := NewSealer(k), NewOpener(k)
		var x Scratch
		for index := uint64(65500); index < 67000; index++ {
			h := rtp.Header{Version: 2, PayloadType: 96, SSRC: 0xdeadbeef, SequenceNumber: uint16(index), Timestamp: 7}
			head, err := h.Marshal()
			require.NoError(t, err)
			payload := make([]byte, index-65500)
			for i := range payload {
				payload[i] = byte(i)
			}
			want, err := theirs.EncryptRTP(nil, append(head, payload...), nil)
			require.NoError(t, err)
			got := seals.Append(nil, head, payload, &x, h.SSRC, index)
			require.Equal(t, want, got)
			plain := make([]byte, 2000)
			size, ok := opens.Open(plain, got, len(head), &x, index)
			require.True(t, ok)
			require.Equal(t, append(head, payload...), plain[:size])
			_, ok = opens.Open(plain, got, len(head), &x, index+1<<16)
			require.False(t, ok, "of another cycle")
		}
	}
}

// RTCP is the same as Pion's, and is opened once, in place.
func TestRTCPLikePion(t *testing.T) {
	for _, p := range []Profile{AES128GCM, AES128CM} {
		k, theirs := testKey(t, p, ForRTCP)
		seals, opens := NewSealer(k), NewRTCPOpener(k, 10)
		var x Scratch
		for i := range uint32(100) {
			plain := append([]byte{0x80, 201, 0, 1, 0, 0, 0, byte(i % 3)}, make([]byte, 4*i)...)
			want, err := theirs.EncryptRTCP(nil, plain, nil)
			require.NoError(t, err)
			got := seals.AppendRTCP(nil, plain, &x, 1+i/3) // Pion counts for each SSRC
			require.Equal(t, want, got)
			require.LessOrEqual(t, len(got), len(plain)+RTCPBytes)
			opened, err := opens.Open(bytes.Clone(got), 0)
			require.NoError(t, err)
			require.Equal(t, plain, opened)
			_, err = opens.Open(bytes.Clone(got), 0)
			require.ErrorIs(t, err, ErrReplayed)
		}
	}
}

// An RTCPOpener remembers a limited number of SSRCs, and none of forged packets.
func TestRTCPSendersAreBounded(t *testing.T) {
	k, _ := testKey(t, AES128GCM, ForRTCP)
	seals, opens := NewSealer(k), NewRTCPOpener(k, 10)
	var x Scratch
	for i := range byte(100) {
		packet := seals.AppendRTCP(nil, []byte{0x80, 201, 0, 1, 0, 0, 0, i}, &x, 1)
		forged := bytes.Clone(packet)
		forged[7] ^= 0x80
		_, err := opens.Open(forged, 0)
		require.ErrorIs(t, err, ErrForged)
		_, err = opens.Open(packet, time.Duration(i))
		require.NoError(t, err)
	}
	require.Len(t, opens.senders, 10)
}

// Sealing and opening do not allocate.
func TestAllocatesNothing(t *testing.T) {
	for _, p := range []Profile{AES128GCM, AES128CM} {
		k, _ := testKey(t, p, ForRTP)
		seals, opens := NewSealer(k), NewOpener(k)
		head, payload, sealed, plain := make([]byte, 12), make([]byte, 1100), make([]byte, 0, 1200), make([]byte, 1200)
		x, index := new(Scratch), uint64(0)
		require.Zero(t, testing.AllocsPerRun(1000, func() {
			index++
			sealed = seals.Append(sealed[:0], head, payload, x, 0, index)
			if _, ok := opens.Open(plain, sealed, 12, x, index); !ok {
				panic("forged")
			}
		}))
	}
}

// BenchmarkSeal measures the encryption of one large packet.
func BenchmarkSeal(b *testing.B) {
	for name, p := range map[string]Profile{"GCM": AES128GCM, "CM": AES128CM} {
		b.Run(name, func(b *testing.B) {
			k, _ := testKey(b, p, ForRTP)
			s := NewSealer(k)
			head, payload, sealed, x := make([]byte, 12), make([]byte, 1100), make([]byte, 0, 1200), new(Scratch)
			for i := range b.N {
				s.Append(sealed, head, payload, x, 1, uint64(i))
			}
		})
	}
}

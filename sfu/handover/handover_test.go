package handover

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/dtls/v3/pkg/crypto/ciphersuite"
	"github.com/pion/dtls/v3/pkg/protocol"
	"github.com/pion/dtls/v3/pkg/protocol/recordlayer"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/handoverpb"
	"github.com/meridian-sfu/meridian/sfu/media"
)

func testKeys(seed byte) Keys {
	k := Keys{Profile: srtp.AES128GCM, SRTP: make([]byte, 56), Records: make([]byte, RecordKeyBytes), Moves: 2}
	for i := range k.Records {
		k.Records[i] = seed + byte(i)
	}
	return k
}

// ends returns Pion's ciphers for the client and the server of a session.
func ends(t testing.TB, k Keys) (client, server *ciphersuite.GCM) {
	t.Helper()
	b := k.Records
	client, err := ciphersuite.NewGCM(b[:16], b[32:36], b[16:32], b[36:])
	require.NoError(t, err)
	server, err = ciphersuite.NewGCM(b[16:32], b[36:], b[:16], b[32:36])
	require.NoError(t, err)
	return client, server
}

func seal(t testing.TB, by *ciphersuite.GCM, number uint64, text string) []byte {
	t.Helper()
	r := &recordlayer.RecordLayer{
		Header: recordlayer.Header{Version: protocol.Version1_2, Epoch: 1, SequenceNumber: number}, Content: &protocol.ApplicationData{Data: []byte(text)},
	}
	plain, err := r.Marshal()
	require.NoError(t, err)
	sealed, err := by.Encrypt(r, plain)
	require.NoError(t, err)
	return sealed
}

func open(t *testing.T, by *ciphersuite.GCM, record []byte) (number uint64, text string) {
	t.Helper()
	plain, err := by.Decrypt(recordlayer.Header{}, record)
	require.NoError(t, err)
	return binary.BigEndian.Uint64(plain[3:]) & (1<<48 - 1), string(plain[headerBytes:])
}

func TestBridgeConvertsRecords(t *testing.T) {
	b := NewBridge(testKeys(1))
	browser, _ := ends(t, testKeys(1))
	_, pion := ends(t, testKeys(100))
	require.False(t, b.FromClient(seal(t, browser, 5, "early")))
	b.SetLocal(testKeys(100))

	first := seal(t, browser, 6, "one")
	both := slices.Concat(first, seal(t, browser, 7, "two"))
	require.True(t, b.FromClient(both))
	_, one := open(t, pion, both[:len(first):len(first)])
	number, two := open(t, pion, both[len(first):])
	require.Equal(t, []any{"one", "two", uint64(7)}, []any{one, two, number})

	sent := seal(t, pion, 1, "answer")
	kept := bytes.Clone(sent)
	number, text := open(t, browser, b.FromPion(sent, nil))
	require.Equal(t, "answer", text)
	require.EqualValues(t, 2<<numberBits+1, number)
	require.Equal(t, kept, sent)
	require.Nil(t, b.FromPion(seal(t, pion, 1<<numberBits, "in the range of the next node"), nil))
	require.Equal(t, []byte{0, 1}, b.FromPion([]byte{0, 1}, nil), "STUN")

	for i := range len(first) {
		forged := seal(t, browser, 8, "one")
		forged[i] ^= 1
		require.False(t, b.FromClient(forged), "byte %d", i)
	}
}

func testConnection() Connection {
	return Connection{
		Fingerprint: "sha-256 AB:CD", Keys: testKeys(1),
		Incoming: []media.Incoming{{SSRC: 1, Index: 70000, MID: "0", RID: "f"}},
		Outgoing: []media.Outgoing{{Source: "TR_V", SSRC: 2, RTXSSRC: 3, Encoding: -1}},
	}
}

func testRelease() media.Release {
	return media.Release{RTCPIndex: 9, UsedSSRCs: []uint32{2, 3}, Positions: []media.Position{{RTXIndex: 4, Packets: 5, Octets: 6, Position: rtpstream.Position{
		ExtSeq: 1<<16 + 7, Started: true, Timestamp: 8, Captured: 9, Offset: 10, Age: time.Millisecond, Picture: 11, TL0: 12, KeyIndex: 13,
	}}}}
}

func TestHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		var passed []string
		releases := 0
		d := Departure{
			Connection: testConnection(), Receive: func(b []byte) { passed = append(passed, string(b)) },
			Release: func() (media.Release, error) { releases++; return testRelease(), nil },
		}
		go func() {
			if r, err := Accept(there); err == nil && r.Room == "standup" && r.Participant == "PA_bob" {
				_ = d.Serve(there)
			}
			_ = there.Close()
		}()
		a, err := Request{Room: "standup", Participant: "PA_bob"}.Ask(t.Context(), here)
		require.NoError(t, err)
		want := testConnection()
		want.Keys.Moves++
		require.Equal(t, want, a.Connection)

		released := make(chan media.Release, 1)
		go a.Run(func(r media.Release, _ error) { released <- r })
		a.Pass([]byte("before"))
		synctest.Wait()
		require.Zero(t, releases)
		a.Release()
		a.Release()
		require.Equal(t, testRelease(), <-released)
		a.Pass([]byte("after"))
		synctest.Wait()
		require.NoError(t, there.Close())
		synctest.Wait()
		a.Pass([]byte("too late"))
		require.Equal(t, []string{"before", "after"}, passed)
		require.Equal(t, 1, releases)
	})
}

func TestSilentNodeIsNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, there) }()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := Request{Room: "standup", Participant: "PA_bob"}.Ask(ctx, here)
		require.ErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestMalformedMessagesAreRefused(t *testing.T) {
	for name, change := range map[string]func(*pb.Connection){
		"line in the fingerprint": func(m *pb.Connection) { m.Fingerprint += "\r\na=setup:active" },
		"no keys":                 func(m *pb.Connection) { m.Keys = nil },
		"short keys":              func(m *pb.Connection) { m.Keys.Records = m.Keys.Records[1:] },
		"other profile":           func(m *pb.Connection) { m.Keys.SrtpProfile = 257 },
		"first node's numbers":    func(m *pb.Connection) { m.Keys.Moves = 0 },
		"no numbers left":         func(m *pb.Connection) { m.Keys.Moves = maxMoves + 1 },
		"an SSRC twice":           func(m *pb.Connection) { m.Outgoing[0].RtxSsrc = m.Outgoing[0].Ssrc },
		"no such encoding":        func(m *pb.Connection) { m.Outgoing[0].Encoding = 200 },
	} {
		c := testConnection()
		m := encodeConnection(&c)
		change(m)
		_, err := decodeConnection(m)
		require.Error(t, err, name)
	}
	_, err := decodeRelease(encodeRelease(testRelease()), 2)
	require.Error(t, err, "a stream without a position")
}

func FuzzMessages(f *testing.F) {
	c := testConnection()
	for _, m := range []proto.Message{encodeConnection(&c), encodeRelease(testRelease())} {
		b, err := proto.Marshal(m)
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if m := new(pb.Connection); proto.Unmarshal(b, m) == nil {
			if c, err := decodeConnection(m); err == nil {
				require.NotZero(t, NewBridge(c.Keys).offset)
			}
		}
		if m := new(pb.Release); proto.Unmarshal(b, m) == nil {
			if r, err := decodeRelease(m, 1); err == nil {
				require.Less(t, r.Positions[0].ExtSeq, uint64(maxIndex))
			}
		}
	})
}

func FuzzRecords(f *testing.F) {
	browser, _ := ends(f, testKeys(1))
	valid := seal(f, browser, 1, "text")
	f.Add(valid)
	f.Add(valid[:20])
	b := NewBridge(testKeys(1))
	b.SetLocal(testKeys(2))
	f.Fuzz(func(t *testing.T, packet []byte) {
		if len(packet) > 0 && b.FromClient(bytes.Clone(packet)) {
			require.True(t, bytes.HasPrefix(packet, valid))
		}
	})
}

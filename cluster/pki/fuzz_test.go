package pki

import (
	"bytes"
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/meshpb/admissionpb"
)

// recordedStream is a stream whose input is complete. It records what is written.
type recordedStream struct {
	in  *bytes.Reader
	out bytes.Buffer
}

func (s *recordedStream) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s *recordedStream) Write(b []byte) (int, error) { return s.out.Write(b) }

func framed(tb testing.TB, m proto.Message) []byte {
	var b bytes.Buffer
	require.NoError(tb, meshnet.WriteMessage(&b, m))
	return b.Bytes()
}

// FuzzJoinRequest sends arbitrary requests without a certificate. There is at most one answer, and no certificate without a valid
// token.
func FuzzJoinRequest(f *testing.F) {
	key, err := meshnet.NewKey()
	require.NoError(f, err)
	csr, err := meshnet.NewRequest(key)
	require.NoError(f, err)
	foreign, err := meshnet.NewCA("other mesh", time.Hour)
	require.NoError(f, err)
	token, err := MintToken(foreign, "eu-west", 1, time.Hour)
	require.NoError(f, err)
	list, err := Revoke(foreign, "", Revocation{Node: "a"}, time.Now())
	require.NoError(f, err)
	join := &admissionpb.JoinRequest{Token: token, Node: "x", Region: "eu-west", Csr: csr}
	f.Add(framed(f, &admissionpb.Request{Version: 1, Body: &admissionpb.Request_Join{Join: join}}))
	f.Add(framed(f, &admissionpb.Request{Version: 1, Body: &admissionpb.Request_Renew{Renew: &admissionpb.RenewRequest{Csr: csr}}}))
	f.Add(framed(f, &admissionpb.Request{Version: 1, Body: &admissionpb.Request_Revocations{
		Revocations: &admissionpb.Revocations{Statement: list},
	}}))
	f.Add(framed(f, &admissionpb.Request{Version: 1}))
	f.Add([]byte("\x00\x00\x00\x02\xff\xff"))

	m := newTestMesh(f)
	cfg := m.config("a")
	cfg.IssuerFile = m.issuerFile()
	require.NoError(f, Obtain(context.Background(), cfg, slog.New(slog.DiscardHandler)))
	cm := m.manager(f, cfg)
	f.Cleanup(func() { _ = cm.deps.Net.Close() })
	f.Fuzz(func(t *testing.T, b []byte) {
		s := &recordedStream{in: bytes.NewReader(b)}
		cm.answer(context.Background(), requester{from: netip.MustParseAddrPort("192.0.2.1:9")}, s)
		if s.out.Len() == 0 {
			return
		}
		a := &admissionpb.Answer{}
		out := bytes.NewReader(s.out.Bytes())
		require.NoError(t, meshnet.ReadMessage(out, maxAnswerBytes, a))
		require.Zero(t, out.Len())
		require.Empty(t, a.GetChain())
		require.Empty(t, a.GetRevocations().GetStatement())
		require.Zero(t, cm.list().number())
		require.Empty(t, m.spent)
	})
}

// FuzzToken parses arbitrary text as a token: it is rejected, or within the limits.
func FuzzToken(f *testing.F) {
	ca, err := meshnet.NewCA("test mesh", time.Hour)
	require.NoError(f, err)
	text, err := MintToken(ca, "eu-west", 3, time.Hour)
	require.NoError(f, err)
	f.Add(text)
	f.Add("mjt1.e30.AA")
	f.Add("mjt1..")
	f.Add(certificateToken(ca, keyOf(f, ca), unchanged))
	f.Fuzz(func(t *testing.T, text string) {
		token, err := ParseToken(text)
		if err != nil {
			require.LessOrEqual(t, len(err.Error()), 4*maxTokenBytes)
			return
		}
		require.True(t, token.Uses >= 1 && token.Uses <= MaxTokenUses && token.ID != "" && len(token.ID) <= maxTokenID)
	})
}

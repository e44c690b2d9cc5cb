package transport

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/stun/v4"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

var testCredentials = Credentials{LocalName: "ours", LocalPassword: "our password", RemoteName: "theirs", RemotePassword: "their password"}

// recorder is a network that keeps what is sent.
type recorder struct {
	net.PacketConn
	sent [][]byte
}

func (r *recorder) LocalAddr() net.Addr { return &net.UDPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7882} }

func (r *recorder) WriteTo(b []byte, _ net.Addr) (int, error) {
	r.sent = append(r.sent, append([]byte(nil), b...))
	return len(b), nil
}

// selected is a connection whose path Pion has selected. The test plays both Pion and the client.
type selected struct {
	t      testing.TB
	net    *recorder
	socket *Socket
	conn   *Conn
	pion   *muxConn
	client netip.AddrPort
	now    time.Duration
}

func newSelected(t testing.TB) *selected {
	x := &selected{t: t, net: new(recorder), conn: NewConn(noMedia{}, nil), client: netip.MustParseAddrPort("198.51.100.7:5000"), now: time.Hour}
	x.socket = newPlainSocket(x.net)
	x.socket.sessions = newICESessions(func(_ netip.Addr, to netip.AddrPort) (Path, error) {
		return Path{x.socket, addressPair{client: to}}, nil
	})
	x.beginSession("ours", "theirs")
	x.conn.UseCredentials(testCredentials)
	return x
}

func (x *selected) beginSession(ours, theirs string) {
	x.pion = x.socket.sessions.newConn(ours, x.socket.local(netip.Addr{}), 0, x.conn)
	x.pionSends(stun.MustBuild(stun.BindingRequest, stun.TransactionID, stun.NewUsername(theirs+":"+ours), ice.UseCandidate(),
		ice.AttrControlling(7), ice.PriorityAttr(9), stun.NewShortTermIntegrity(testCredentials.RemotePassword), stun.Fingerprint))
}

func (x *selected) pionSends(m *stun.Message) {
	_, err := x.pion.WriteToAddrPort(m.Raw, x.client)
	require.NoError(x.t, err)
}

// arrives returns what Pion gets of a client's packet, and what the client gets back at once.
func (x *selected) arrives(b []byte) (toPion, toClient *stun.Message) {
	x.net.sent = nil
	x.socket.receive(udpbatch.Run{From: x.client, Data: append([]byte(nil), b...), Segment: len(b)}, x.now)
	if p, ok := x.pion.pop(); ok {
		toPion = &stun.Message{Raw: append([]byte(nil), p.packet.Buffer()[:p.size]...)}
		_ = toPion.Decode() // it may be garbage
		p.packet.Release()
	}
	if len(x.net.sent) > 0 {
		toClient = &stun.Message{Raw: x.net.sent[0]}
		require.NoError(x.t, toClient.Decode())
	}
	return toPion, toClient
}

func (x *selected) check() *stun.Message {
	m := &stun.Message{Raw: x.conn.AppendCheck(nil, &Destination{Socket: x.socket}, x.now)}
	if m.Raw == nil {
		return nil
	}
	require.NoError(x.t, m.Decode())
	return m
}

func responseTo(m *stun.Message, password string) *stun.Message {
	return stun.MustBuild(stun.NewTransactionIDSetter(m.TransactionID), stun.BindingSuccess, stun.NewShortTermIntegrity(password), stun.Fingerprint)
}

func clientCheck(password string, more ...stun.Setter) *stun.Message {
	all := append([]stun.Setter{stun.BindingRequest, stun.TransactionID, stun.NewUsername("ours:theirs"), ice.AttrControlled(3)}, more...)
	return stun.MustBuild(append(all, stun.NewShortTermIntegrity(password), stun.Fingerprint)...)
}

// settle has enough checks of both sides answered for the node to answer in Pion's place.
func (x *selected) settle() {
	for range steadyAnswers {
		x.arrives(responseTo(x.check(), testCredentials.RemotePassword).Raw)
	}
	toPion, _ := x.arrives(clientCheck(testCredentials.LocalPassword).Raw)
	x.pionSends(responseTo(toPion, testCredentials.LocalPassword))
}

func TestCheckIsACopyOfPionsThatNominatesNothing(t *testing.T) {
	x := newSelected(t)
	m := x.check()
	require.Equal(t, stun.BindingRequest, m.Type)
	var (
		name     stun.Username
		role     ice.AttrControlling
		priority ice.PriorityAttr
	)
	require.NoError(t, m.Parse(&name, &role, &priority))
	require.Equal(t, []any{"theirs:ours", ice.AttrControlling(7), ice.PriorityAttr(9)}, []any{name.String(), role, priority})
	require.False(t, m.Contains(stun.AttrUseCandidate))
	require.NoError(t, m.Check(stun.NewShortTermIntegrity(testCredentials.RemotePassword), stun.Fingerprint))
	require.NotEqual(t, m.TransactionID, x.check().TransactionID)
}

func TestNoChecksDuringARestartOrAfterTheEnd(t *testing.T) {
	x := newSelected(t)
	x.conn.AwaitCheck()
	require.Nil(t, x.check())
	require.NotEmpty(t, x.conn.AppendCheck(nil, new(Destination), x.now), "over TCP nothing is withheld")

	x = newSelected(t)
	long := strings.Repeat("x", 256) // the longest that RFC 8839 allows
	x.beginSession("next", long)
	require.Nil(t, x.check(), "the password is that of the former session")
	x.conn.UseCredentials(Credentials{"next", "a", long, "b"})
	require.NoError(t, x.check().Check(stun.NewShortTermIntegrity("b")))
	x.conn.Close()
	require.Nil(t, x.check())
}

func TestOnlyAGenuineResponseCountsAndOnlyOnce(t *testing.T) {
	x := newSelected(t)
	asked := x.check()
	x.now += 30 * time.Millisecond
	genuine := responseTo(asked, testCredentials.RemotePassword)
	for _, c := range []struct {
		response *stun.Message
		becomes  stun.MessageClass
		answers  uint64
	}{
		{responseTo(asked, "guessed"), stun.ClassSuccessResponse, 0},
		{responseTo(stun.MustBuild(stun.TransactionID), testCredentials.RemotePassword), stun.ClassSuccessResponse, 0},
		{responseTo(new(stun.Message), testCredentials.RemotePassword), stun.ClassSuccessResponse, 0},
		{genuine, stun.ClassIndication, 1},
		{genuine, stun.ClassSuccessResponse, 1},
	} {
		toPion, _ := x.arrives(c.response.Raw)
		require.Equal(t, stun.NewType(stun.MethodBinding, c.becomes), toPion.Type)
		rtt, answers := x.conn.RoundTrip()
		require.Equal(t, c.answers, answers)
		require.Equal(t, time.Duration(c.answers)*30*time.Millisecond, rtt)
	}

	slow := x.check()
	x.now += 2 * time.Second
	x.check()
	x.now += time.Second
	x.arrives(responseTo(slow, testCredentials.RemotePassword).Raw)
	rtt, _ := x.conn.RoundTrip()
	require.Equal(t, 3*time.Second, rtt, "a response after the next check")

	x.conn.UseCredentials(testCredentials)
	rtt, _ = x.conn.RoundTrip()
	require.Zero(t, rtt, "of another path")
}

func TestRepeatedCheckIsAnsweredWithoutPion(t *testing.T) {
	x := newSelected(t)
	x.settle()
	asked := clientCheck(testCredentials.LocalPassword)
	toPion, answer := x.arrives(asked.Raw)
	require.Nil(t, toPion)
	require.Equal(t, []any{stun.BindingSuccess, asked.TransactionID}, []any{answer.Type, answer.TransactionID})
	require.NoError(t, answer.Check(stun.NewShortTermIntegrity(testCredentials.LocalPassword), stun.Fingerprint))
	var seen stun.XORMappedAddress
	require.NoError(t, seen.GetFrom(answer))
	require.Equal(t, x.client.String(), seen.String())
}

func TestEveryOtherCheckIsForPion(t *testing.T) {
	usual := func() *stun.Message { return clientCheck(testCredentials.LocalPassword) }
	for name, next := range map[string]func(*selected) *stun.Message{
		"a wrong password": func(*selected) *stun.Message { return clientCheck("guessed") },
		"a nomination":     func(*selected) *stun.Message { return clientCheck(testCredentials.LocalPassword, ice.UseCandidate()) },
		"after one that Pion has not granted": func(x *selected) *stun.Message {
			x.arrives(clientCheck(testCredentials.LocalPassword, ice.PriorityAttr(1)).Raw)
			return clientCheck(testCredentials.LocalPassword, ice.PriorityAttr(1))
		},
		"on another path of the session": func(x *selected) *stun.Message {
			x.client = netip.MustParseAddrPort("198.51.100.8:5000")
			x.pionSends(stun.MustBuild(stun.BindingSuccess, stun.TransactionID))
			return usual()
		},
		"in the next session": func(x *selected) *stun.Message {
			require.NoError(x.t, x.pion.Close())
			x.beginSession("next", "theirs")
			return usual()
		},
		"when responses have stopped": func(x *selected) *stun.Message { x.now += answerLasts + 1; return usual() },
		"soon after a lost check": func(x *selected) *stun.Message {
			x.check()
			x.arrives(responseTo(x.check(), testCredentials.RemotePassword).Raw)
			return usual()
		},
		"after the end": func(x *selected) *stun.Message { x.conn.Close(); return usual() },
	} {
		x := newSelected(t)
		x.settle()
		asked := next(x)
		toPion, toClient := x.arrives(asked.Raw)
		require.Nil(t, toClient, name)
		require.Equal(t, asked.Raw, toPion.Raw, name)
	}
}

// Whatever is lost, each check of the client is answered or reaches Pion, and Pion's latest sign of life is never much older than that check.
func TestPionAlwaysKnowsThatTheClientIsThere(t *testing.T) {
	spared := 0
	for seed := range uint64(50) {
		random, x := rand.New(rand.NewPCG(seed, 0)), newSelected(t)
		loss, heardAt := random.Float64()*random.Float64(), x.now
		for step := range 1000 {
			x.now += 100 * time.Millisecond
			if step%20 == 0 {
				if response := responseTo(x.check(), testCredentials.RemotePassword); random.Float64() > loss {
					x.arrives(response.Raw)
					heardAt = x.now
				}
			}
			if random.IntN(25) > 0 {
				continue
			}
			toPion, toClient := x.arrives(clientCheck(testCredentials.LocalPassword).Raw)
			require.NotEqual(t, toPion == nil, toClient == nil, "seed %d", seed)
			if toPion != nil {
				x.pionSends(responseTo(toPion, testCredentials.LocalPassword))
				heardAt = x.now
			} else {
				spared++
			}
			require.LessOrEqual(t, x.now-heardAt, answerLasts, "seed %d", seed)
		}
	}
	require.Greater(t, spared, 200)
}

// FuzzSettledPath sends arbitrary packets from a client's address. Only one with the password is answered.
func FuzzSettledPath(f *testing.F) {
	f.Add(clientCheck(testCredentials.LocalPassword).Raw)
	f.Add(clientCheck("guessed").Raw)
	f.Add(responseTo(new(stun.Message), testCredentials.RemotePassword).Raw)
	f.Add(append([]byte{0, 1}, make([]byte, 18)...))
	f.Add(append([]byte{0, 1}, make([]byte, 2*MaxCheckBytes)...))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if len(raw) == 0 {
			return
		}
		x := newSelected(t)
		x.settle()
		x.check()
		if _, answer := x.arrives(raw); answer != nil {
			m := stun.Message{Raw: raw}
			require.NoError(t, m.Decode())
			require.NoError(t, m.Check(stun.NewShortTermIntegrity(testCredentials.LocalPassword)))
		}
		_, answers := x.conn.RoundTrip()
		require.EqualValues(t, steadyAnswers, answers)
	})
}

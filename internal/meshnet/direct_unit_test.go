package meshnet

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// fakeSocket is a runWriter that records what is sent.
type fakeSocket struct {
	packets [][]byte
	to      []netip.AddrPort
	err     error
	during  func() // called once, inside the next write
}

func (w *fakeSocket) writeRuns(to netip.AddrPort, _ netip.Addr, buf []byte, runs []run) (int, error) {
	if f := w.during; f != nil {
		w.during = nil
		f()
	}
	if w.err != nil {
		return 0, w.err
	}
	sent := 0
	for _, r := range runs {
		for at := r.start; at < r.end; at += r.size {
			w.packets = append(w.packets, slices.Clone(buf[at:min(at+r.size, r.end)]))
			w.to = append(w.to, to)
			sent++
		}
	}
	return sent, nil
}

// taken returns the packets sent since the last call.
func (w *fakeSocket) taken() [][]byte {
	p := w.packets
	w.packets, w.to = nil, nil
	return p
}

var (
	addrA = netip.MustParseAddrPort("192.0.2.1:7700")
	addrB = netip.MustParseAddrPort("192.0.2.2:999")
)

// sessionEnd is one end of a session without a network. It records received datagrams and the reasons for refused packets.
type sessionEnd struct {
	*Direct
	socket *fakeSocket
	ss     dispatcher
	got    []string
}

func (e *sessionEnd) refused(r refusal) int { return int(value(e.metrics.refusedDirect[r])) }

// feed passes a copy of a packet to the session.
func (e *sessionEnd) feed(b []byte, from netip.AddrPort) {
	e.ss.take(slices.Clone(b), from)
	e.ss.done()
}

func (e *sessionEnd) sendAll(t testing.TB, words ...string) [][]byte {
	t.Helper()
	for _, w := range words {
		require.NoError(t, e.Send([]byte(w)))
	}
	require.NoError(t, e.Flush())
	return e.socket.taken()
}

// largestPayload fits into a direct packet of initialPacketSize bytes.
const largestPayload = initialPacketSize - directOverhead

func sessionPair(t testing.TB) (x, y *sessionEnd) {
	t.Helper()
	var secrets [2][secretBytes]byte
	for i := range secrets {
		for j := range secrets[i] {
			secrets[i][j] = byte(rand.Uint32())
		}
	}
	ids := [2]uint64{rand.Uint64() & sessionMask, rand.Uint64() & sessionMask}
	ends := [2]*sessionEnd{}
	for i := range ends {
		m, err := newMetrics(nil, nil, nil)
		require.NoError(t, err)
		e := &sessionEnd{socket: new(fakeSocket), ss: dispatcher{sessions: newSessions(m)}}
		e.Direct = &Direct{
			conn: &Conn{peer: "peer"}, socket: e.socket, metrics: m, to: addrA,
			sendID: ids[i], recvID: ids[1-i], queue: newDirectQueue(),
			pause: make(chan struct{}, 1),
		}
		e.keys.secret, e.in.keys.secret, e.in.from = secrets[i], secrets[1-i], addrA
		e.written.L = &e.mu
		e.maxBytes.Store(largestPayload)
		e.Handle(Handler{Each: func(b []byte, _ time.Time) { e.got = append(e.got, string(b)) }})
		require.NoError(t, e.ss.add(e.Direct))
		ends[i] = e
	}
	return ends[0], ends[1]
}

func TestDirectHeader(t *testing.T) {
	for _, p := range []directPacket{
		{},
		{kind: kindResponse, session: sessionMask, number: shortNumbers - 1},
		{kind: kindChallenge, session: 0x0102_0304, number: 0x0a_0b0c},
	} {
		b := appendDirect(nil, p)
		require.Len(t, b, directHeader)
		require.True(t, isDirect(b))
		require.True(t, b[0] >= 128 && b[0] < 192, "RFC 9443 §3: not QUIC's range")
		_, ok := parseDirect(b)
		require.False(t, ok, "too short for a tag")
		got, ok := parseDirect(append(b, make([]byte, directTag)...))
		require.True(t, ok)
		require.Equal(t, p, got)
	}
	require.Equal(t, []byte{0x99, 1, 2, 3, 4, 0xa, 0xb, 0xc}, appendDirect(nil, directPacket{kindChallenge, 0x0102_0304, 0xff0a_0b0c}), "as release 0.2 writes it")
	full := append(appendDirect(nil, directPacket{}), make([]byte, directTag)...)
	for _, first := range []byte{0x80, 0x88, 0x90, 0x98 | 3, 0xa0, 0xbf, 0x40, 0x00, 0xff} {
		full[0] = first
		_, ok := parseDirect(full)
		require.False(t, ok, "%#x belongs to another version or kind", first)
	}
}

// RFC 9000 §17.1 and appendix A.3.
func TestShortPacketNumber(t *testing.T) {
	for _, next := range []uint64{0, 1, 1<<23 - 1, 1 << 23, 1<<24 - 1, 1 << 24, 1<<24 + 1, 1<<40 + 1<<23, maxPacketNumber - 1<<23} {
		for _, ahead := range []int64{-1<<23 + 1, -100_000, -1, 0, 1, 100_000, 1 << 23} {
			number := uint64(int64(next) + ahead)
			if int64(number) < 0 {
				continue
			}
			p := directPacket{number: number % shortNumbers}
			p.complete(next)
			require.Equal(t, number, p.number, "%d after %d", ahead, next)
		}
	}
}

// Short packet numbers stay correct after a million lost packets, and when the number or the key wraps.
func TestShortNumbersAfterGaps(t *testing.T) {
	x, y := sessionPair(t)
	for i, at := range []uint64{0, 1_000_000, 9_000_000, 1<<24 - 1, 1 << 24, 1<<24 + 8_000_000, 30_000_000, 1<<25 - 1, 1 << 25} {
		x.next = at
		y.feed(x.sendAll(t, strconv.Itoa(i))[0], addrA)
		require.Equal(t, strconv.Itoa(i), y.got[len(y.got)-1])
	}
	require.Zero(t, y.stats.refused.Load())
}

func FuzzDirect(f *testing.F) {
	x, _ := sessionPair(f)
	_, y := sessionPair(f) // its peer sends nothing, and random input must not affect it
	good := x.sendAll(f, "hello")[0]
	f.Add(good)
	f.Add(good[:directOverhead-1])
	f.Add(appendDirect(nil, directPacket{kind: 2, session: 7, number: maxPacketNumber}))
	f.Add([]byte{0x88})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		p, ok := parseDirect(b)
		if ok {
			require.Equal(t, b[:directHeader], appendDirect(nil, p))
		}
		y.feed(b, addrB)
		if len(b) >= 8 { // the same for an existing session
			b = slices.Clone(b)
			binary.BigEndian.PutUint32(b[1:], uint32(y.recvID))
			y.feed(b, addrB)
		}
		require.Empty(t, y.got, "random input cannot be authentic")
		require.Empty(t, y.socket.taken(), "unauthentic packets are not answered")
	})
}

func TestDirectRefuses(t *testing.T) {
	x, y := sessionPair(t)
	other, _ := sessionPair(t)
	p := x.sendAll(t, "one", "two", "three")
	y.feed(p[2], addrA)
	y.feed(p[0], addrA)
	require.Equal(t, []string{"three", "one"}, y.got, "reordered packets are accepted")
	y.feed(p[0], addrA)
	y.feed(p[2], addrB)
	require.Equal(t, 2, y.refused(refusedReplay))
	for i := range p[1] {
		b := slices.Clone(p[1])
		b[i] ^= 1
		y.feed(b, addrB)
	}
	for i := range p[1] { // cut short
		y.feed(p[1][:i], addrB)
	}
	y.feed(other.sendAll(t, "stranger")[0], addrB)
	x.feed(p[1], addrA) // a reflected packet: keys and session ID are per direction
	require.Empty(t, x.got)
	require.Equal(t, 1, x.refused(refusedSession))
	require.Equal(t, []string{"three", "one"}, y.got)
	require.Empty(t, y.socket.taken(), "unauthentic packets are not answered")
	for _, r := range []refusal{refusedMalformed, refusedSession, refusedForged} {
		require.NotZero(t, y.refused(r), refusalNames[r])
	}
	y.feed(p[1], addrA)
	require.Equal(t, []string{"three", "one", "two"}, y.got, "refused packets leave no trace")
	require.EqualValues(t, 3, y.Stats().PacketsReceived)
	require.EqualValues(t, addrA.Port(), y.to.Port())
}

// Both sides replace the key of an epoch without a message, also when packets are reordered.
func TestDirectEpochs(t *testing.T) {
	x, y := sessionPair(t)
	y.feed(x.sendAll(t, "first")[0], addrA)
	x.next = 1<<epochBits - 1
	y.in.replay.mark(x.next - 1)
	p := x.sendAll(t, "last", "next")
	y.feed(p[1], addrA)
	y.feed(p[0], addrA)
	require.Equal(t, []string{"first", "next", "last"}, y.got)
	keys := x.keys
	a, b := keys.slots[0], keys.slots[1]
	require.NotEqual(t, a.salt, b.salt)
	require.Nil(t, keys.at(3<<epochBits, 1<<epochBits), "no key is derived for a distant epoch")
}

func TestDirectExhausted(t *testing.T) {
	x, y := sessionPair(t)
	x.next = maxPacketNumber
	y.in.replay.mark(maxPacketNumber - 1)
	y.feed(x.sendAll(t, "the very last")[0], addrA)
	require.Equal(t, []string{"the very last"}, y.got)
	require.ErrorIs(t, x.Send([]byte("no more")), ErrExhausted)
	require.ErrorIs(t, x.SendBatch([][]byte{{1}}), ErrExhausted)
}

func TestDirectBounds(t *testing.T) {
	x, y := sessionPair(t)
	require.ErrorIs(t, x.Send(make([]byte, largestPayload+1)), ErrDatagramTooLarge)
	for range 3 * maxBatch { // full batches are sent at once
		require.NoError(t, x.Send(make([]byte, largestPayload)))
	}
	require.NoError(t, x.Flush())
	p := x.socket.taken()
	require.Len(t, p, 3*maxBatch)
	require.Len(t, p[0], largestPayload+directOverhead)
	require.LessOrEqual(t, cap(x.batch.buf), batchCapacity)

	y.handler.Store(nil)
	for _, b := range x.sendAll(t, slices.Repeat([]string{"wait"}, maxDirectQueue+5)...) {
		y.feed(b, addrA)
	}
	require.EqualValues(t, 5+0, y.Stats().ReceiveLost)
	require.LessOrEqual(t, len(y.queue.ring), maxDirectQueue)
	b, err := y.Receive(t.Context())
	require.NoError(t, err)
	require.Equal(t, "wait", string(b))
}

func TestDirectSocketFull(t *testing.T) {
	x, _ := sessionPair(t)
	x.socket.err = errSocketFull
	require.NoError(t, x.Send([]byte("a")))
	require.ErrorIs(t, x.Flush(), errSocketFull)
	x.socket.err = errors.New("no route")
	require.Error(t, x.SendBatch([][]byte{{1}, {2}}))
	require.EqualValues(t, 3, x.Stats().SendLost)
	require.Zero(t, x.Stats().PacketsSent)
	require.EqualValues(t, 1, value(x.metrics.unsent.WithLabelValues(reasonFull)))
	require.EqualValues(t, 2, value(x.metrics.unsent.WithLabelValues(reasonOther)))
	x.socket.err = nil
	require.Len(t, x.sendAll(t, "b"), 1)
}

// RFC 9000 §9.3: forwarding a copy of a packet from another address must not redirect media there.
func TestDirectPath(t *testing.T) {
	x, y := sessionPair(t)
	p := x.sendAll(t, "1", "2", "3", "4")
	y.feed(p[1], addrA)
	y.feed(p[0], addrB)
	require.Empty(t, y.socket.taken(), "a late packet from a new address is ignored")
	y.feed(p[2], addrB)
	require.Equal(t, []netip.AddrPort{addrB}, y.socket.to, "one challenge")
	challenge := y.socket.taken()[0]
	require.Equal(t, byte(kindChallenge), challenge[0]&7)
	require.LessOrEqual(t, len(challenge), directOverhead+pathToken)
	y.feed(p[3], addrB)
	require.Empty(t, y.socket.taken(), "not one challenge per packet")
	y.sendAll(t, "media")
	require.Equal(t, addrA, y.to, "media still goes to the old address")

	elsewhere := netip.MustParseAddrPort("192.0.2.3:1")
	x.feed(challenge, elsewhere)
	require.Equal(t, []netip.AddrPort{elsewhere}, x.socket.to, "the answer goes to the source of the challenge")
	answer := x.socket.taken()[0]
	x.feed(challenge, elsewhere)
	require.Empty(t, x.socket.taken(), "a replayed challenge is not answered")
	require.Equal(t, addrA, x.to)

	y.feed(answer, elsewhere)
	require.Equal(t, addrA, y.to, "an answer from another address is ignored")
	y.in.path.sent = y.in.path.sent.Add(-pathPause)
	y.feed(x.sendAll(t, "again")[0], addrB)
	x.feed(y.socket.taken()[0], addrA)
	y.feed(x.socket.taken()[0], addrB)
	require.Equal(t, addrB, y.to)
	require.EqualValues(t, 1, y.Stats().Moved)
	require.Equal(t, []string{"2", "1", "3", "4", "again"}, y.got)
}

// The guard agrees with a plain set of the numbers seen.
func TestReplayGuard(t *testing.T) {
	for range 20 {
		var g replayGuard
		seen := make(map[uint64]bool)
		at, highest := rand.Uint64N(1<<47), uint64(0)
		for range 5000 {
			switch rand.IntN(100) {
			case 0:
				at += rand.Uint64N(3 * replayWindow)
			default:
				at += rand.Uint64N(3)
			}
			n := at - min(at, rand.Uint64N(20))
			if rand.IntN(50) == 0 {
				n = at - min(at, rand.Uint64N(2*replayWindow))
			}
			want := !seen[n] && (n > highest || highest-n < replayWindow || len(seen) == 0)
			require.Equal(t, want, g.fresh(n), "%d after %d", n, highest)
			if want {
				g.mark(n)
				seen[n] = true
				highest = max(highest, n)
			}
		}
	}
	require.GreaterOrEqual(t, replayWindow, 1024)
}

func TestBatchRuns(t *testing.T) {
	for _, tc := range []struct {
		sizes, want []int // want: number of packets in each run
	}{
		{[]int{100}, []int{1}},
		{[]int{100, 100, 100}, []int{3}},
		{[]int{100, 100, 40}, []int{3}},
		{[]int{100, 40, 100, 100}, []int{2, 2}},
		{[]int{40, 100, 100}, []int{1, 2}},
		{[]int{100, 40, 40}, []int{2, 1}},
	} {
		var b batch
		b.allocate()
		for _, s := range tc.sizes {
			b.buf = append(b.buf, make([]byte, s)...)
			b.grew(s)
		}
		var got []int
		end := 0
		for _, r := range b.runs {
			require.Equal(t, end, r.start)
			end = r.end
			got = append(got, r.packets())
		}
		require.Equal(t, len(b.buf), end)
		require.Equal(t, tc.want, got, "%v", tc.sizes)
	}
}

func TestDirectAllocs(t *testing.T) {
	x, y := sessionPair(t)
	ends := 0
	y.Handle(Handler{Each: func([]byte, time.Time) {}, End: func() { ends++ }})
	payload := make([]byte, 1150)
	buf := make([]byte, 0, 2048)
	x.batch.allocate()
	require.NoError(t, x.Send(payload))
	require.Zero(t, testing.AllocsPerRun(500, func() {
		x.mu.Lock()
		x.batch.reset()
		err := x.sealLocked(kindMedia, payload)
		buf = append(buf[:0], x.batch.buf...)
		x.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		y.ss.take(buf, addrA)
		y.ss.done()
	}))
	require.Equal(t, 501, ends)
}

// A system call does not hold up goroutines that add packets or flush, and their packets leave behind its own.
func TestDirectGathersDuringWrite(t *testing.T) {
	x, y := sessionPair(t)
	var want []string
	gather := func() {
		word := strconv.Itoa(len(want))
		want = append(want, word)
		require.NoError(t, x.Gather([]byte(word)))
	}
	for range 3 {
		gather()
		x.socket.during = func() {
			gather()
			require.NoError(t, x.Flush())
		}
		require.NoError(t, x.Flush())
		require.Len(t, x.pause, 1, "the session's goroutine is told to send the rest")
		<-x.pause
		require.NoError(t, x.Flush())
	}
	gather()
	overflowed := make(chan struct{})
	x.socket.during = func() {
		for range maxBatch {
			gather()
		}
		go func() { // the batch is full, so this waits for the write
			defer close(overflowed)
			gather()
		}()
	}
	require.NoError(t, x.Flush())
	<-overflowed
	for _, p := range x.sendAll(t) {
		y.feed(p, addrA)
	}
	require.Equal(t, want, y.got)
}

func (r run) packets() int { return (r.end - r.start + r.size - 1) / r.size }

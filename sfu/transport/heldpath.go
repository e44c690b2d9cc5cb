package transport

import (
	"bytes"
	"errors"
	"net/netip"
	"os"
	"time"

	"github.com/pion/stun/v4"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// holdPathFor is how long a path is held for a client that restarts ICE. It is about as long as the client's consent to
// the path lasts once it no longer answers checks.
const holdPathFor = 5 * time.Second

// While a client restarts ICE, a Socket keeps the old path in use until a new one is found, as RFC 8445 §9
// requires. Pion alone would drop all candidate pairs, and neither send nor receive until a new pair answers: a round
// trip, and up to half a second until the next check.
//
// For that, Pion gets the old path as an additional candidate of the lowest priority. The client cannot answer the
// check of it with the new credentials on its old socket, so Socket answers the first check in its place. That
// makes the pair valid, and the first other pair that answers replaces it. Nothing is answered for clients that do not
// restart ICE.

// heldPath has a client's new credentials, with which the check of the old path is answered, and the time until when it
// is.
type heldPath struct {
	ufrag, password string
	until           time.Time
}

// Hold has the first check of the path answered for a client that restarts ICE with these credentials. It ends with that
// answer, with Release, or after holdPathFor.
func (p Path) Hold(ufrag, password string) {
	s := p.socket
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held[p.addressPair] = heldPath{ufrag, password, time.Now().Add(holdPathFor)}
	s.heldCount.Store(int32(len(s.held)))
}

// Release ends what Hold began. The zero Path holds nothing.
func (p Path) Release() {
	s := p.socket
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.held, p.addressPair)
	s.heldCount.Store(int32(len(s.held)))
}

func (p Path) isHeld() bool {
	p.socket.mu.Lock()
	defer p.socket.mu.Unlock()
	_, held := p.socket.held[p.addressPair]
	return held
}

// send sends a packet of Pion's. All packets of a client leave through the same socket. It uses the same kind of write
// as batches, because an ordinary system call on an idle machine wakes the runtime's monitor thread, which costs more
// than the call itself.
func (s *Socket) send(b []byte, between addressPair) (int, error) {
	if s.heldCount.Load() > 0 && stun.IsMessage(b) {
		if answer := s.answerHeldCheck(b, between); answer != nil {
			s.receive(udpbatch.Run{From: between.client, At: between.local, Data: answer, Segment: len(answer)}, 0)
			return len(b), nil
		}
	}
	m := [1]udpbatch.Message{{To: between.client, From: between.local, Data: b}}
	if _, err := s.Write(int(between.client.Port()), m[:]); err != nil && !errors.Is(err, udpbatch.ErrFull) && !errors.Is(err, os.ErrDeadlineExceeded) {
		return 0, err
	}
	// A packet that finds the socket full counts as lost on the network. With an error a DTLS handshake, for example,
	// would give up.
	return len(b), nil
}

// answerHeldCheck returns the response if b is a connectivity check of a held path, otherwise nil.
func (s *Socket) answerHeldCheck(b []byte, between addressPair) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, ok := s.held[between]
	if !ok {
		return nil
	}
	check := stun.Message{Raw: bytes.Clone(b)}
	if check.Decode() != nil || check.Type != stun.BindingRequest || check.Contains(stun.AttrUseCandidate) {
		return nil
	}
	var name stun.Username
	if name.GetFrom(&check) != nil || !bytes.HasPrefix(name, append([]byte(p.ufrag), ':')) {
		return nil
	}
	delete(s.held, between) // one answer makes the pair valid
	s.heldCount.Store(int32(len(s.held)))
	if time.Now().After(p.until) {
		return nil
	}
	ours := netip.AddrPortFrom(s.local(between.local), uint16(s.port())) // #nosec G115 -- a port
	return success(check.TransactionID, ours, stun.NewShortTermIntegrity(p.password))
}

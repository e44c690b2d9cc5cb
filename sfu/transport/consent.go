package transport

import (
	"bytes"
	"encoding/binary"
	"net/netip"
	"sync"
	"time"

	"github.com/pion/stun/v4"
)

// This file renews a connection's consent (RFC 7675) once Pion has selected its path. Each check through Pion wakes several goroutines and makes
// garbage, which would add a twentieth to what a viewer costs. Pion still decides all: the node's checks are copies of its latest one, only requests that
// it has just granted are answered in its place, and it hears of each response, so that its timeouts end a connection that stays silent.

// MaxCheckBytes bounds a check. RFC 8839 §5.4 allows 256 bytes for each half of its user name.
const MaxCheckBytes = 1024

const (
	stunHeadBytes = 20
	stunTailBytes = 24 + 8 // MESSAGE-INTEGRITY and FINGERPRINT

	// Requests are kept from Pion only while it does not need them as a sign of life: steadyAnswers of the node's checks in a row were answered, the
	// latest within answerLasts.
	steadyAnswers = 4
	answerLasts   = 2200 * time.Millisecond
)

// Credentials are those of an ICE session (RFC 8445 §5.3).
type Credentials struct{ LocalName, LocalPassword, RemoteName, RemotePassword string }

// consent is the state of a connection's checks. It is safe for concurrent use.
type consent struct {
	mu sync.Mutex // guards all fields

	name          []byte // USERNAME of the node's checks; nil without credentials
	local, remote stun.MessageIntegrity

	model    []byte       // Pion's latest check
	pending  [2]sentCheck // the newest first; a response that takes longer than two intervals does not count
	rtt      time.Duration
	answers  uint64
	inARow   int
	answerAt time.Duration

	request request // the client's latest one that went to Pion
}

// sentCheck is a check that awaits its response. The zero value is none.
type sentCheck struct {
	id [stun.TransactionIDSize]byte
	at time.Duration
}

// request is a client's check over UDP.
type request struct {
	conn    *muxConn
	by      Path
	raw     []byte
	granted bool // Pion has answered it
}

var stunMessages = sync.Pool{New: func() any { return &stun.Message{Raw: make([]byte, 0, 2*MaxCheckBytes)} }}

func transactionOf(b []byte) [stun.TransactionIDSize]byte {
	return [stun.TransactionIDSize]byte(b[8:stunHeadBytes])
}

// UseCredentials begins the renewal of consent for a newly selected path.
func (c *Conn) UseCredentials(of Credentials) {
	k := c.consent
	k.mu.Lock()
	defer k.mu.Unlock()
	k.name = []byte(of.RemoteName + ":" + of.LocalName)
	k.local, k.remote = stun.NewShortTermIntegrity(of.LocalPassword), stun.NewShortTermIntegrity(of.RemotePassword)
	k.pending, k.rtt, k.inARow = [2]sentCheck{}, 0, 0
}

// RoundTrip returns the RTT of the latest check of AppendCheck that was answered on the present path, or 0. answers counts those of all paths.
func (c *Conn) RoundTrip() (rtt time.Duration, answers uint64) {
	k := c.consent
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.rtt, k.answers
}

// AppendCheck appends a check that the caller sends now to the selected path. It appends nothing before UseCredentials, during an ICE restart,
// and after Close.
func (c *Conn) AppendCheck(b []byte, to *Destination, now time.Duration) []byte {
	model, check := stunMessages.Get().(*stun.Message), stunMessages.Get().(*stun.Message)
	defer stunMessages.Put(model)
	defer stunMessages.Put(check)
	k := c.consent
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.name == nil || to.Socket != nil && c.awaitsCheck.Load() {
		return b
	}
	if _, err := model.Write(k.model); err != nil {
		return b
	}
	if name, _ := model.Get(stun.AttrUsername); !bytes.Equal(name, k.name) || check.Build(stun.BindingRequest, stun.TransactionID) != nil {
		return b
	}
	for _, a := range model.Attributes {
		if a.Type == stun.AttrUsername || a.Type == stun.AttrPriority || a.Type == stun.AttrICEControlling || a.Type == stun.AttrICEControlled {
			check.Add(a.Type, a.Value)
		}
	}
	if !sign(check, k.remote) {
		return b
	}
	if k.pending[0] != (sentCheck{}) {
		k.inARow = 0
	}
	k.pending = [2]sentCheck{{check.TransactionID, now}, k.pending[0]}
	return append(b, check.Raw...)
}

func sign(m *stun.Message, key stun.MessageIntegrity) bool {
	return key.AddTo(m) == nil && stun.Fingerprint.AddTo(m) == nil
}

// isSigned reports whether b is a STUN message that was signed with the key.
func isSigned(b []byte, key stun.MessageIntegrity) bool {
	m := stunMessages.Get().(*stun.Message)
	defer stunMessages.Put(m)
	if len(b) > MaxCheckBytes {
		return false
	}
	_, err := m.Write(b)
	return err == nil && key.Check(m) == nil
}

// end stops checks and answers.
func (k *consent) end() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.name, k.model, k.inARow, k.request = nil, nil, 0, request{}
}

// pionSends notes a packet that Pion sends.
func (k *consent) pionSends(b []byte) {
	if !isCheck(b) && !isAnswer(b) {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if isCheck(b) {
		k.model = append(k.model[:0], b[:min(len(b), MaxCheckBytes)]...) // a longer one cannot be decoded, and is not copied
	} else if r := &k.request; r.conn != nil && transactionOf(r.raw) == transactionOf(b) {
		r.granted = true
	}
}

// takeAnswer notes a response to one of the node's checks. Pion does not know that transaction, so the packet becomes an indication, which only
// tells it that the client is there (RFC 8445 §11).
func (k *consent) takeAnswer(b []byte, now time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for i, sent := range k.pending {
		if sent != (sentCheck{}) && sent.id == transactionOf(b) && isSigned(b, k.remote) {
			clear(k.pending[i:])
			k.rtt, k.answerAt = max(now-sent.at, 1), now
			k.answers, k.inARow = k.answers+1, k.inARow+1
			binary.BigEndian.PutUint16(b, stun.NewType(stun.MethodBinding, stun.ClassIndication).Value())
			return
		}
	}
}

// answer returns the response to a client's check that only repeats the latest one, which Pion has granted on the same path. Otherwise it
// returns nil, and the check is for Pion.
func (k *consent) answer(b []byte, conn *muxConn, by Path, now time.Duration) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	r := &k.request
	if len(b) < stunHeadBytes+stunTailBytes || len(b) > MaxCheckBytes {
		r.conn, r.granted = nil, false
		return nil
	}
	end := len(b) - stunTailBytes
	repeats := r.granted && r.conn == conn && r.by == by && len(r.raw) == len(b) && bytes.Equal(r.raw[stunHeadBytes:end], b[stunHeadBytes:end])
	if !repeats || k.inARow < steadyAnswers || now-k.answerAt > answerLasts || !isSigned(b, k.local) {
		*r = request{conn: conn, by: by, raw: append(r.raw[:0], b...)}
		return nil
	}
	return success(transactionOf(b), by.client, k.local)
}

// success returns a signed binding success response (RFC 8445 §7.3.1.2).
func success(id [stun.TransactionIDSize]byte, client netip.AddrPort, key stun.MessageIntegrity) []byte {
	m := stunMessages.Get().(*stun.Message)
	defer stunMessages.Put(m)
	m.Reset()
	m.Type, m.TransactionID = stun.BindingSuccess, id
	m.WriteHeader()
	if (stun.XORMappedAddress{IP: client.Addr().AsSlice(), Port: int(client.Port())}).AddTo(m) != nil || !sign(m, key) {
		return nil
	}
	return bytes.Clone(m.Raw)
}

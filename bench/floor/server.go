package floor

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

const (
	headerBytes = 12 + 16 // of RTP, with extensions
	// window is how long packets gather, as on a busy node.
	window      = 5 * time.Millisecond
	bufferBytes = 4 << 20
)

func key() srtp.Key {
	return srtp.Derive(srtp.AES128GCM, make([]byte, srtp.KeyBytes), make([]byte, srtp.AES128GCM.SaltBytes()), srtp.ForRTP)
}

type subscriber struct {
	at     netip.AddrPort
	sealer srtp.Sealer
}

type room struct {
	subscribers []subscriber
	waiting     [][]byte // decrypted, in server.plain
}

type server struct {
	writer   *udpbatch.Writer
	opener   *srtp.Opener
	scratch  srtp.Scratch
	rooms    [1 << 16]*room
	ready    []*room // with packets that wait
	plain    []byte
	sealed   []byte
	messages []udpbatch.Message
}

// Serve forwards packets until ctx ends. ready gets its address.
func Serve(ctx context.Context, at netip.AddrPort, ready func(netip.AddrPort)) error {
	group, err := udpbatch.Listen(at, 1)
	if err != nil {
		return err
	}
	defer func() { _ = group[0].Close() }()
	quiet, err := udpbatch.NewQuiet(group, bufferBytes)
	if err != nil {
		return err
	}
	defer func() { _ = quiet.Close() }()
	ready(group[0].LocalAddr().(*net.UDPAddr).AddrPort())
	s := &server{writer: quiet.Writers[0], opener: srtp.NewOpener(key()), plain: make([]byte, 0, bufferBytes), sealed: make([]byte, 0, 256<<10)}
	pause := udpbatch.NewPause()
	defer pause.Close()
	for ctx.Err() == nil && err == nil {
		pause.Sleep(window)
		err = errors.Join(s.receive(quiet.Readers[0]), s.send())
	}
	return err
}

func (s *server) receive(r *udpbatch.Reader) error {
	for more := true; more; more = r.More() {
		n, err := r.Take()
		if err != nil {
			return err
		}
		for i := range n {
			run := r.Run(i)
			for b := run.Next(); b != nil; b = run.Next() {
				s.take(b, run.From)
			}
		}
	}
	return nil
}

func (s *server) take(b []byte, from netip.AddrPort) {
	if len(b) == 2 {
		r := &s.rooms[binary.BigEndian.Uint16(b)]
		if *r == nil {
			*r = &room{}
		}
		(*r).subscribers = append((*r).subscribers, subscriber{from, srtp.NewSealer(key())})
		return
	}
	free := s.plain[len(s.plain):cap(s.plain)]
	if len(b) < headerBytes+srtp.MaxTagBytes || len(b) > len(free) {
		return
	}
	size, ok := s.opener.Open(free, b, headerBytes, &s.scratch, uint64(binary.BigEndian.Uint16(b[2:])))
	r := s.rooms[binary.BigEndian.Uint16(b[8:])]
	if !ok || r == nil || b[11]&1 == 0 {
		return
	}
	if len(r.waiting) == 0 {
		s.ready = append(s.ready, r)
	}
	r.waiting, s.plain = append(r.waiting, free[:size]), s.plain[:len(s.plain)+size]
}

// send gives each subscriber its room's packets. Those of one size that follow each other are one message.
func (s *server) send() (err error) {
	for _, r := range s.ready {
		for i := range r.subscribers {
			to := &r.subscribers[i]
			for _, p := range r.waiting {
				size := len(p) + to.sealer.TagBytes
				if len(s.messages) == udpbatch.MaxMessages || len(s.sealed)+size > cap(s.sealed) {
					err = errors.Join(err, s.flush())
				}
				s.sealed = to.sealer.Append(s.sealed, p[:headerBytes], p[headerBytes:], &s.scratch, binary.BigEndian.Uint32(p[8:]), uint64(binary.BigEndian.Uint16(p[2:])))
				s.add(to.at, size)
			}
		}
		r.waiting = r.waiting[:0]
	}
	s.ready, s.plain = s.ready[:0], s.plain[:0]
	return errors.Join(err, s.flush())
}

// add puts the packet at the end of sealed into a message.
func (s *server) add(to netip.AddrPort, size int) {
	if n := len(s.messages); n > 0 {
		if m := &s.messages[n-1]; m.To == to && size <= m.Segment && len(m.Data)%m.Segment == 0 && m.Packets() < udpbatch.MaxBytes/1500 {
			m.Data = m.Data[:len(m.Data)+size]
			return
		}
	}
	s.messages = append(s.messages, udpbatch.Message{To: to, Data: s.sealed[len(s.sealed)-size:], Segment: size})
}

func (s *server) flush() error {
	_, err := s.writer.Write(s.messages, time.Second)
	s.messages, s.sealed = s.messages[:0], s.sealed[:0]
	return err
}

package linktest

import (
	"slices"
	"sync"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

// Screen is a sink that keeps packets.
type Screen struct {
	mu  sync.Mutex
	raw [][]byte
}

// WritePacket implements rtpstream.Sink.
func (s *Screen) WritePacket(p *rtpstream.Packet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.raw = append(s.raw, append([]byte(nil), p.Raw()...))
}

// Packets returns the packets so far.
func (s *Screen) Packets() [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.raw)
}

// Count returns the number of packets so far.
func (s *Screen) Count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.raw)
}

// Clear forgets the packets so far.
func (s *Screen) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.raw = nil
}

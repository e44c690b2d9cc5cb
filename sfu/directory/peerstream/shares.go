package peerstream

import "github.com/meridian-sfu/meridian/internal/mesh"

// shares counts the reliable data of each room in the queue to a peer. All rooms together may fill half of the queue, and a room's own data may at
// most equal the space that is still free in that half. So a room that sends files leaves space for the messages of the others.
type shares struct {
	all share
	of  map[mesh.RoomName]share // rooms with data in the queue
}

type share struct{ frames, bytes int }

// reserve adds a frame to a room's share. It returns false if that would exceed the limit for a queue of the given size.
func (s *shares) reserve(room mesh.RoomName, bytes int, queue share) bool {
	own := s.of[room]
	if own.bytes+bytes > queue.bytes/2-s.all.bytes || own.frames >= queue.frames/2-s.all.frames {
		return false
	}
	s.add(room, 1, bytes)
	return true
}

// add changes a room's share. frames and bytes are negative for frames that leave the queue.
func (s *shares) add(room mesh.RoomName, frames, bytes int) {
	if s.of == nil {
		s.of = make(map[mesh.RoomName]share)
	}
	own := s.of[room]
	own.frames, own.bytes = own.frames+frames, own.bytes+bytes
	s.all.frames, s.all.bytes = s.all.frames+frames, s.all.bytes+bytes
	if own == (share{}) {
		delete(s.of, room)
	} else {
		s.of[room] = own
	}
}

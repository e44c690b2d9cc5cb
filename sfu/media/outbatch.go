package media

import (
	"encoding/binary"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

const (
	maxStaged     = 64                                                          // packets of one client that are sealed together
	maxPadding    = 32                                                          // bytes of padding that a packet may get to match the size of its neighbours
	maxPlainBytes = maxHeaderBytes + rtpstream.MaxPacketBytes + 16 + maxPadding // rewriting or an RTX header adds 16 bytes at most
	plainBytes    = 96 << 10
	sealedBytes   = 256 << 10
)

// outBatch collects outgoing packets, first all of one client, then all of the next:
//
//	rewrite ─▶ staged: header and payload, one client's ─ seal ─▶ messages: sealed back to back ─ write ─▶ sockets
//
// Packets are staged before they are sealed, so that consecutive packets of similar size can be padded to the same size
// and sent as one message (UDP GSO). It belongs to one goroutine, and does not allocate.
type outBatch struct {
	metrics *metrics
	worker  int // number of the worker that owns it

	to     *Writer // of the client whose packets are staged
	plain  []byte
	staged [maxStaged]staged
	n      int

	rtcp []byte // a compound packet for the same client, not sealed yet

	sealed  []byte
	scratch srtp.Scratch
	groups  []socketMessages

	packets, bytes  [2]int // RTP packets and bytes for the metrics: video, audio
	padding         int
	sealedForClient uint64 // bytes that sealOne has added since seal began
	full            bool   // a socket has the maximum of messages for one write
}

// staged is a rewritten packet that waits to be sealed.
type staged struct {
	head, payload, end int // offsets in outBatch.plain
	ssrc               uint32
	index              uint64
	twccOffset         int          // offset of its transport-wide sequence number; 0 without
	padding            uint8        // bytes of padding it already has
	log                *sealLog     // where the sealed packet is recorded; may be nil
	expected           sealLogEntry // for a retransmission, the packet that sealing must produce; no tag: any
}

// socketMessages are the messages for one socket.
type socketMessages struct {
	socket   *transport.Socket
	messages []udpbatch.Message
	packets  int
}

func newOutBatch(m *metrics, worker int) *outBatch {
	return &outBatch{
		metrics: m, worker: worker, plain: make([]byte, 0, plainBytes), sealed: make([]byte, 0, sealedBytes), rtcp: make([]byte, 0, maxRTCPBytes),
	}
}

// open makes room for a packet of the client behind o.
func (b *outBatch) open(o *Writer) {
	if b.to != o || b.n == maxStaged || cap(b.plain)-len(b.plain) < maxPlainBytes {
		b.seal()
	}
	b.to = o
}

// begin returns the record of the packet that is appended to plain next. open must have made room for it.
func (b *outBatch) begin(ssrc uint32, index uint64) *staged {
	s := &b.staged[b.n]
	*s = staged{}
	s.head, s.ssrc, s.index = len(b.plain), ssrc, index
	return s
}

// stage ends the packet that begin has begun.
func (b *outBatch) stage() {
	b.staged[b.n].end = len(b.plain)
	b.plain = b.plain[:len(b.plain)+maxPadding]
	b.n++
}

// rewrite stages a packet with its outgoing header, and returns its record.
func (b *outBatch) rewrite(to *Binding, p *rtpstream.Packet, w rtpstream.Rewritten, marker bool) *staged {
	s := b.begin(to.SSRC, sealIndex(w))
	b.plain, s.twccOffset = to.appendHeader(b.plain, p, w, marker, b.to.bandwidth.usesTWCC())
	s.payload = len(b.plain)
	b.plain = to.appendPayload(b.plain, p, w)
	b.stage()
	return s
}

// count adds a staged RTP packet to the metrics.
func (b *outBatch) count(k mesh.MediaKind, bytes int) {
	i := 0
	if k == mesh.Audio {
		i = 1
	}
	b.packets[i]++
	b.bytes[i] += bytes
}

// seal encrypts the staged packets.
func (b *outBatch) seal() {
	b.sealRTCP()
	if b.n == 0 {
		return
	}
	path := b.to.Destination.Load()
	if path != nil && path.Socket != nil && path.Socket.Segments(b.worker) {
		b.joinRuns(b.to.bandwidth.overtakeBytes())
	}
	if b.to.bandwidth.usesTWCC() {
		b.to.bandwidth.assignNumbers(b.plain, b.staged[:b.n])
	}
	switch {
	case path == nil:
		b.metrics.drops[dropWrite].Add(float64(b.n))
	case path.Socket == nil:
		b.sealTCP(path)
	default:
		b.sealUDP(path)
	}
	if b.to.sentBytes != nil {
		b.to.sentBytes.Add(b.sealedForClient)
	}
	b.n, b.plain, b.sealedForClient = 0, b.plain[:0], 0
}

func (b *outBatch) sealUDP(path *transport.Destination) {
	segments := path.Socket.Segments(b.worker)
	for i := 0; i < b.n; {
		end, size := i+1, b.staged[i].size()
		if segments {
			end, size = b.segmentRun(i)
		}
		if b.full || cap(b.sealed)-len(b.sealed) < (end-i)*(size+maxPadding+srtp.MaxTagBytes) {
			b.write()
		}
		start, one := len(b.sealed), end == i+1
		for ; i < end; i++ {
			padding := 0
			if i < end-1 {
				padding = size - b.staged[i].size()
			}
			b.sealOne(&b.staged[i], padding)
		}
		data := b.sealed[start:]
		switch {
		case one && len(data) > 0:
			b.addMessage(path, data, len(data))
		case !one:
			b.addMessage(path, data, size+b.to.rtpSealer.TagBytes)
		}
	}
}

func (s *staged) size() int { return s.end - s.head }

// sealOne seals a packet with the given bytes of padding (RFC 3550 §5.1). A retransmission that differs from the
// original is dropped: it would reuse a nonce.
func (b *outBatch) sealOne(s *staged, padding int) {
	if s.expected.tag != 0 {
		padding = int(s.expected.padding)
	}
	head, payload := b.plain[s.head:s.payload], b.plain[s.payload:s.end]
	if padding > 0 {
		payload = b.plain[s.payload : s.end+padding]
		clear(payload[s.end-s.payload:])
		payload[len(payload)-1] = byte(padding) + s.padding
		head[0] |= 0x20
		b.padding += padding
	}
	start := len(b.sealed)
	b.sealed = b.to.rtpSealer.Append(b.sealed, head, payload, &b.scratch, s.ssrc, s.index)
	size := uint64(len(b.sealed[start:]))
	b.sealedForClient += size
	if s.log == nil {
		return
	}
	tag := b.to.rtpSealer.Tag(b.sealed)
	switch {
	case s.expected.tag == 0:
		r := sealLogEntry{index: s.index, tag: tag, padding: uint8(padding)}
		if s.twccOffset != 0 {
			r.twccNumber = binary.BigEndian.Uint16(b.plain[s.twccOffset:])
		}
		s.log.note(r)
	case s.expected.tag != tag:
		b.sealed, b.sealedForClient = b.sealed[:start], b.sealedForClient-size
		b.metrics.drops[dropNACKGone].Inc()
	}
}

func (b *outBatch) sealTCP(path *transport.Destination) {
	for i := range b.n {
		if cap(b.sealed)-len(b.sealed) < maxPlainBytes+srtp.MaxTagBytes {
			b.write()
		}
		start := len(b.sealed)
		b.sealOne(&b.staged[i], 0)
		if len(b.sealed) > start {
			if err := path.WriteTCP(b.sealed[start:]); err != nil {
				b.metrics.drops[dropWrite].Inc()
			}
		}
		b.sealed = b.sealed[:start]
	}
}

// makeRoom makes room for a message of so many bytes, and returns where in sealed it begins.
func (b *outBatch) makeRoom(bytes int) (start int) {
	if b.full || cap(b.sealed)-len(b.sealed) < bytes {
		b.write()
	}
	return len(b.sealed)
}

// sendAlone sends the packet at the end of sealed as a message of its own.
func (b *outBatch) sendAlone(path *transport.Destination, start int) {
	data := b.sealed[start:]
	if path.Socket != nil {
		b.addMessage(path, data, len(data))
		return
	}
	if err := path.WriteTCP(data); err != nil {
		b.metrics.drops[dropWrite].Inc()
	}
	b.sealed = b.sealed[:start]
}

// addMessage adds a message that consists of packets of size bytes. The last packet may be shorter.
func (b *outBatch) addMessage(path *transport.Destination, data []byte, size int) {
	i := 0
	for i < len(b.groups) && b.groups[i].socket != path.Socket {
		i++
	}
	if i == len(b.groups) {
		b.groups = append(b.groups, socketMessages{path.Socket, make([]udpbatch.Message, 0, udpbatch.MaxMessages), 0})
	}
	g := &b.groups[i]
	g.messages = append(g.messages, udpbatch.Message{To: path.To, From: path.From, Data: data, Segment: size})
	g.packets += (len(data) + size - 1) / size
	b.full = b.full || len(g.messages) == udpbatch.MaxMessages
}

// write sends the sealed messages. It waits up to socketWriteTimeout for room in a socket; new packets wait in the
// clients' queues meanwhile.
func (b *outBatch) write() {
	for i := range b.groups {
		g := &b.groups[i]
		if len(g.messages) == 0 {
			continue
		}
		sent, _ := g.socket.Write(b.worker, g.messages) // the error does not matter: the packets are lost
		if lost := g.packets - sent; lost > 0 {
			b.metrics.drops[dropWrite].Add(float64(lost))
		}
		b.metrics.messages.Add(float64(len(g.messages)))
		b.metrics.writes.Inc()
		g.messages, g.packets = g.messages[:0], 0
	}
	b.sealed, b.full = b.sealed[:0], false
}

// flush seals and sends everything, and updates the metrics.
func (b *outBatch) flush() {
	b.seal()
	b.write()
	for i, f := range [...]*flow{b.metrics.videoOut, b.metrics.audioOut} {
		f.add(b.packets[i], b.bytes[i])
	}
	if b.padding > 0 {
		b.metrics.padding.Add(float64(b.padding))
	}
	b.packets, b.bytes, b.padding, b.to = [2]int{}, [2]int{}, 0, nil
}

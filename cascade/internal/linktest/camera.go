package linktest

import (
	"sync"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Camera is a source for which the test writes packets.
type Camera struct {
	*rtpstream.Source
	Pool rtpstream.Pool
	Size int

	mu        sync.Mutex
	keyframes [rtpstream.MaxEncodings]int
	demands   []rtpstream.Demand
	Seq       [rtpstream.MaxEncodings]uint16
}

// NewCamera returns a source of audio or of video with some encodings.
func NewCamera(id string, audio bool, encodings int) *Camera {
	c := &Camera{Size: 1000}
	c.Source = rtpstream.NewSource(rtpstream.SourceInfo{
		ID: id, Audio: audio, MIMEType: "video/VP8", ClockRate: 90000, Encodings: encodings,
	}, c)
	return c
}

// RequestKeyframe implements rtpstream.Feedback.
func (c *Camera) RequestKeyframe(e uint8, _ rtpstream.KeyframeReason) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keyframes[e]++
}

// DemandChanged implements rtpstream.Feedback.
func (c *Camera) DemandChanged() {
	d := c.Demand()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.demands = append(c.demands, d)
}

// KeyframeRequests returns how often a keyframe of an encoding was requested.
func (c *Camera) KeyframeRequests(e uint8) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keyframes[e]
}

// Forget forgets the demands so far.
func (c *Camera) Forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.demands = nil
}

// DemandChanges returns how often the demand has changed.
func (c *Camera) DemandChanges() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.demands)
}

// Write writes one packet of an encoding.
func (c *Camera) Write(e uint8, change ...func(*rtpstream.Packet)) {
	p := c.Packet(e)
	for _, f := range change {
		f(p)
	}
	c.Stream(e).Write(p)
	p.Release()
}

// Packet returns the next packet of an encoding.
func (c *Camera) Packet(e uint8) *rtpstream.Packet {
	p := c.Pool.Get()
	b := p.Buffer()[:c.Size]
	seq := c.Seq[e]
	c.Seq[e]++
	b[0], b[1] = 0x80, 96
	b[2], b[3] = byte(seq>>8), byte(seq)
	ts := uint32(seq) * 3000
	b[4], b[5], b[6], b[7] = byte(ts>>24), byte(ts>>16), byte(ts>>8), byte(ts)
	b[8], b[9], b[10], b[11] = 0x12, 0x34, 0x56, e
	for i := 12; i < len(b); i++ {
		b[i] = byte(i) ^ byte(seq) ^ e
	}
	if err := p.Parse(len(b)); err != nil {
		panic(err)
	}
	return p
}

// Keyframe makes a packet the first one of a keyframe.
func Keyframe(p *rtpstream.Packet) { p.Keyframe = true }

// MeshSource describes the source as other nodes know it.
func (c *Camera) MeshSource() mesh.Source {
	kind := mesh.Video
	if c.Info.Audio {
		kind = mesh.Audio
	}
	return mesh.Source{
		ID: mesh.SourceID(c.Info.ID), Kind: kind, MIMEType: c.Info.MIMEType, ClockRate: c.Info.ClockRate,
		Encodings: make([]mesh.Encoding, c.Info.Encodings),
	}
}

// AllLayers returns a demand for all layers of some encodings.
func AllLayers(encodings ...uint8) rtpstream.Demand {
	d := rtpstream.Demand{}
	for _, e := range encodings {
		d = d.With(e, rtpstream.AllLayers)
	}
	return d
}

package track

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"sort"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

const (
	flushEvery = 500 * ms
	opusType   = 111
	redType    = 63
	videoType  = 96
	arrivalAt0 = 77 * time.Hour // Packet.Arrival at the start of the recording
	never      = time.Duration(-1)
)

// Limits that package rtpframe states, and numbers of the specifications.
const (
	maxSkew           = time.Second
	videoInboxPackets = 2048

	payloadTypePCMU, payloadTypePCMA = 0, 8
	obuTemporalDelimiter, obuHasSize = 2, 0x02
	superframeMarker                 = 0xc0
)

// rig is a recording in simulated time: events in their order, and a Flush of every recorder twice a second.
type rig struct {
	t      *testing.T
	start  time.Time
	pool   rtpstream.Pool
	clock  *Clock
	events []event
	takes  []*take
	paused bool // nothing is flushed
}

type event struct {
	at time.Duration
	do func()
}

func simulate(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, start: time.Now(), clock: NewClock()}
		r.every(flushEvery, flushEvery, func() {
			for _, k := range r.takes {
				if !r.paused {
					require.NoError(t, k.Flush(r.now()))
				}
			}
		})
		test(r)
	})
}

func (r *rig) now() time.Duration { return time.Since(r.start) }

func (r *rig) at(at time.Duration, do func()) {
	r.events = slices.Insert(r.events, sort.Search(len(r.events), func(i int) bool { return r.events[i].at > at }), event{at, do})
}

func (r *rig) every(first, interval time.Duration, do func()) {
	r.at(first, func() {
		do()
		r.every(first+interval, interval, do)
	})
}

func (r *rig) runUntil(end time.Duration) {
	for r.events[0].at <= end {
		e := r.events[0]
		r.events = slices.Delete(r.events, 0, 1)
		time.Sleep(e.at - r.now())
		e.do()
	}
	time.Sleep(end - r.now())
}

// take is a Recorder with its file.
type take struct {
	*Recorder
	rig    *rig
	info   FileInfo
	file   bytes.Buffer
	writes int
	closes int
}

func (r *rig) record(c Config) *take {
	k := &take{rig: r}
	c.Clock = r.clock
	c.Create = func(i FileInfo) (io.WriteCloser, error) {
		require.Zero(r.t, k.info, "a second file")
		k.info = i
		return fileOf{k}, nil
	}
	var err error
	k.Recorder, err = New(c)
	require.NoError(r.t, err)
	r.takes = append(r.takes, k)
	return k
}

type fileOf struct{ *take }

func (f fileOf) Write(b []byte) (int, error) { f.writes++; return f.file.Write(b) }
func (f fileOf) Close() error                { f.closes++; return nil }

// finish closes the recorder and returns its frames, with times since the start of the recording.
func (k *take) finish() []Frame {
	require.NoError(k.rig.t, k.Close(k.rig.now()))
	if k.file.Len() == 0 {
		return nil
	}
	_, frames := readFile(k.rig.t, k.file.Bytes())
	for i := range frames {
		if frames[i].At += k.info.At; i > 0 && frames[i].At <= frames[i-1].At {
			k.rig.t.Fatalf("frame %d is at %v, after one at %v", i, frames[i].At, frames[i-1].At)
		}
	}
	return frames
}

// packet is what a publisher sends.
type packet struct {
	encoding, payloadType, withheld uint8

	seq          uint16
	timestamp    uint32
	marker, past bool
	descriptor   []byte // the dependency descriptor
	payload      []byte
	frame        int // for tests that lose packets
}

const descriptorID = 5

func (p packet) parse(pool *rtpstream.Pool) (*rtpstream.Packet, error) {
	out := pool.GetFor(20 + len(p.descriptor) + len(p.payload))
	b := out.Buffer()[:0]
	b = append(b, 0x80, p.payloadType)
	if p.marker {
		b[1] |= 0x80
	}
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, p.seq), p.timestamp)
	b = append(b, 0, 0, 0, 1)
	if n := len(p.descriptor); n > 0 {
		b[0] |= 0x10
		b = append(append(b, 0x10, 0, 0, byte((n+5)/4), descriptorID, byte(n)), p.descriptor...)
		b = append(b, make([]byte, -(n+2)&3)...)
	}
	err := out.Parse(len(append(b, p.payload...)))
	out.Withheld, out.Past = p.withheld, p.past
	return out, err
}

// publisher is a source with the network before it.
type publisher struct {
	*rtpstream.Source
	rig      *rig
	delay    func(packet) time.Duration // never loses the packet
	seq      [rtpstream.MaxEncodings]uint16
	wanted   [rtpstream.MaxEncodings]bool // a keyframe
	requests []request
}

type request struct {
	at       time.Duration
	encoding uint8
	why      rtpstream.KeyframeReason
}

func (r *rig) publish(mime string, encodings int) *publisher {
	p := &publisher{rig: r, delay: func(packet) time.Duration { return 20 * ms }, seq: [4]uint16{65500, 100, 32700}}
	info := rtpstream.SourceInfo{MIMEType: mime, Encodings: encodings, Audio: strings.HasPrefix(mime, "audio/"), DependencyDescriptor: descriptorID}
	if c := codecOf(mime); c != nil {
		info.ClockRate, info.RED = c.rate, redType
	}
	p.Source = rtpstream.NewSource(info, p)
	return p
}

func (p *publisher) DemandChanged() {}

func (p *publisher) RequestKeyframe(e uint8, why rtpstream.KeyframeReason) {
	p.wanted[e], p.requests = true, append(p.requests, request{p.rig.now(), e, why})
}

// send numbers a packet and puts it on the network.
func (p *publisher) send(x packet) {
	x.seq = p.seq[x.encoding] + uint16(x.withheld)
	p.seq[x.encoding] = x.seq + 1
	if d := p.delay(x); d != never {
		p.rig.at(p.rig.now()+d, func() { p.receive(x) })
	}
}

func (p *publisher) receive(x packet) {
	in, err := x.parse(&p.rig.pool)
	if err != nil {
		p.rig.t.Fatal(err)
	}
	in.Arrival = arrivalAt0 + p.rig.now()
	p.Stream(x.encoding).Describe(in)
	p.Stream(x.encoding).Write(in)
	in.Release()
}

// sendPicture sends the payloads of a picture.
func (p *publisher) sendPicture(x packet, payloads [][]byte) {
	for i, payload := range payloads {
		x.payloadType, x.payload, x.marker = videoType, payload, i == len(payloads)-1
		p.send(x)
	}
}

func ticks(d time.Duration, rate int64) uint32 { return uint32(d.Microseconds() * rate / 1e6) }

// camera publishes VP8 in three temporal layers, as libwebrtc does. It sends the encodings that are demanded, and answers keyframe
// requests with the next picture. Each frame tells its number and encoding, and which frames it refers to.
type camera struct {
	*publisher
	packets   int                           // of each frame
	off       rtpstream.EncodingSet         // encodings that are not sent
	always    rtpstream.EncodingSet         // encodings that are sent without demand
	timestamp func(at time.Duration) uint32 // of a picture taken at a time
	data      func(shot) []byte             // replaces the frames
	frames    int                           // taken so far
	encoders  [3]encoder
}

type encoder struct {
	running bool
	phase   int
	id      uint16
	tl0     uint8
	newest  [3]int // frame by temporal layer
}

// shot is a frame of a camera.
type shot struct {
	number, encoding int
	refs             [3]int // numbers of frames
	key              bool
}

const frameInterval = time.Second / 30

func (r *rig) camera(encodings int, interval time.Duration) *camera {
	c := &camera{publisher: r.publish(VP8, encodings), packets: 3}
	c.timestamp = func(at time.Duration) uint32 { return ticks(at, 90000) - 200_000 }
	r.every(r.now(), interval, func() {
		for e := range uint8(encodings) {
			if on := !c.off.Has(e) && (c.Demand().Encodings | c.always).Has(e); on {
				c.encode(e)
			} else {
				c.encoders[e].running = false
			}
		}
		c.frames++
	})
	return c
}

func (c *camera) encode(e uint8) {
	enc := &c.encoders[e]
	s := shot{number: c.frames, encoding: int(e), key: c.wanted[e] || !enc.running}
	if s.key {
		enc.running, enc.phase, c.wanted[e], enc.newest = true, 0, false, [3]int{s.number, s.number, s.number}
	}
	layer := [4]uint8{0, 2, 1, 2}[enc.phase%4]
	d := rtpstream.VP8Descriptor{
		HasPictureID: true, LongPictureID: true, HasTL0: true, HasTID: true, TID: layer,
		LayerSync: enc.phase%8 == 1 || enc.phase%8 == 2, NonReference: enc.phase%8 == 7,
	}
	for t := range uint8(3) {
		if s.refs[t] = enc.newest[0]; t <= layer && !d.LayerSync {
			s.refs[t] = enc.newest[t]
		}
	}
	if !d.NonReference {
		enc.newest[layer] = s.number
	}
	if layer == 0 {
		enc.tl0++
	}
	enc.phase++
	enc.id++
	d.PictureID, d.TL0 = enc.id&0x7fff, enc.tl0
	data := s.marshal()
	if c.data != nil {
		data = c.data(s)
	}
	var payloads [][]byte
	for part := range slices.Chunk(data, min((len(data)+c.packets-1)/c.packets, 1200)) {
		d.Start = payloads == nil
		payloads = append(payloads, append(d.Append(nil), part...))
	}
	c.sendPicture(packet{encoding: e, timestamp: c.timestamp(c.rig.now()) + uint32(e)<<28, frame: s.number}, payloads)
}

func (s shot) marshal() []byte {
	b := []byte{1, 0, 0, 0x9d, 0x01, 0x2a, 0, 1 << s.encoding, 0, 1}
	if s.key {
		b[0] = 0
	}
	for _, n := range []int{s.number, s.encoding, s.refs[0], s.refs[1], s.refs[2]} {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	return b
}

// decode returns the shots of a camera's frames, and fails if one is incomplete or refers to a frame that is not there.
func decode(t *testing.T, frames []Frame) (shots []shot) {
	var have map[[2]int]bool
	for _, f := range frames {
		if len(f.Data) != 30 || f.Keyframe != (f.Data[0] == 0) {
			t.Fatalf("a damaged frame at %v", f.At)
		}
		field := func(i int) int { return int(binary.BigEndian.Uint32(f.Data[10+4*i:])) }
		s := shot{field(0), field(1), [3]int{field(2), field(3), field(4)}, f.Keyframe}
		if s.key {
			have = map[[2]int]bool{}
		}
		for _, ref := range s.refs {
			if !s.key && !have[[2]int{ref, s.encoding}] {
				t.Fatalf("frame %d refers to %d, which is missing", s.number, ref)
			}
		}
		have[[2]int{s.number, s.encoding}], shots = true, append(shots, s)
	}
	return shots
}

// absent returns the numbers that are missing between the first and the last.
func absent(numbers []int) (missing []int) {
	for i := 1; i < len(numbers); i++ {
		for n := numbers[i-1] + 1; n < numbers[i]; n++ {
			missing = append(missing, n)
		}
	}
	return missing
}

func numbersOf(shots []shot) (numbers []int) {
	for _, s := range shots {
		numbers = append(numbers, s.number)
	}
	return numbers
}

// microphone publishes Opus. Each frame tells its number.
type microphone struct {
	*publisher
	copies    int // of older frames in each packet
	silent    bool
	timestamp func(frame int) uint32
	data      func(frame int) []byte
	frames    int
}

func (r *rig) microphone(interval time.Duration) *microphone {
	m := &microphone{publisher: r.publish(Opus, 1)}
	m.timestamp = func(n int) uint32 { return ticks(time.Duration(n)*interval, 48000) - 100_000 }
	m.data = func(n int) []byte { return binary.BigEndian.AppendUint32([]byte{0x78}, uint32(n)) }
	r.every(r.now(), interval, func() {
		if !m.silent {
			m.send(m.packet(m.frames))
		}
		m.frames++
	})
	return m
}

func (m *microphone) packet(n int) packet {
	x := packet{payloadType: opusType, timestamp: m.timestamp(n), frame: n}
	if m.copies > 0 {
		var blocks []byte
		for old := max(n-m.copies, 0); old < n; old++ {
			x.payload = binary.BigEndian.AppendUint32(x.payload, (0x80|opusType)<<24|(x.timestamp-m.timestamp(old))<<10|uint32(len(m.data(old))))
			blocks = append(blocks, m.data(old)...)
		}
		x.payloadType, x.payload = redType, append(append(x.payload, opusType), blocks...)
	}
	x.payload = append(x.payload, m.data(n)...)
	return x
}

func heard(frames []Frame) (numbers []int) {
	for _, f := range frames {
		numbers = append(numbers, int(binary.BigEndian.Uint32(f.Data[1:])))
	}
	return numbers
}

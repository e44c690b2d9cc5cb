package rtpinput

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/media/videoheader"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	ms       = time.Millisecond
	interval = 20 * ms // of audio packets, and of pictures
)

// sender is a source whose packets the test writes.
type sender struct {
	*rtpstream.Source
	start    time.Time
	pool     rtpstream.Pool
	requests atomic.Int64
}

func newSender(mime string, rate uint32, encodings int) *sender {
	s := &sender{start: time.Now()}
	s.Source = rtpstream.NewSource(rtpstream.SourceInfo{MIMEType: mime, Audio: mime[0] == 'a', ClockRate: rate, Encodings: encodings}, s)
	return s
}

func (s *sender) RequestKeyframe(uint8, rtpstream.KeyframeReason) { s.requests.Add(1) }
func (s *sender) DemandChanged()                                  {}

// write sends a packet of the frame with a number.
func (s *sender) write(encoding uint8, seq, number int, last bool, payload []byte) {
	p := s.pool.GetFor(12 + len(payload))
	defer p.Release()
	b := p.Buffer()[:2]
	b[0], b[1] = 0x80, 96
	if last {
		b[1] |= 0x80
	}
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(b, uint16(seq)), s.timestamp(number))
	if err := p.Parse(len(append(append(b, 0, 0, 0, 1), payload...))); err != nil {
		panic(err)
	}
	p.Arrival = time.Hour + time.Since(s.start)
	s.Stream(encoding).Describe(p)
	s.Stream(encoding).Write(p)
}

func (s *sender) timestamp(number int) uint32 { return s.Info.ClockRate * uint32(number+1000) / 50 }

// vp8 returns the payload of a picture that tells its number (RFC 7741 §4.2, RFC 6386 §9.1).
func vp8(number int, key bool, width uint16, bytes int) []byte {
	b := []byte{0x10, 1, 0, 0, 0x9d, 0x01, 0x2a}
	if key {
		b[1] = 0
	}
	b = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(b, width), width/2)
	return binary.BigEndian.AppendUint16(append(b, make([]byte, max(bytes-13, 0))...), uint16(number))
}

func numberOf(f frame.Frame) int {
	unit := f.Units[len(f.Units)-1]
	return int(binary.BigEndian.Uint16(unit[len(unit)-2:]))
}

// collect reads an input, and returns a function that closes it and returns its frames.
func collect(t *testing.T, in *Input) func() []frame.Frame {
	var frames []frame.Frame
	ended := make(chan error)
	go func() {
		for {
			f, err := in.Read()
			if err != nil {
				ended <- err
				return
			}
			frames = append(frames, f)
		}
	}()
	return func() []frame.Frame {
		in.Close()
		require.ErrorIs(t, <-ended, io.EOF)
		return frames
	}
}

// RFC 3550 §6.4.1: video takes 200 ms longer than audio, and its packets overtake each other.
func TestInputOrdersAndSynchronizes(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			video, audio, in := newSender("video/h264", 90000, 1), newSender("audio/OPUS", 48000, 1), New()
			in.Add(video.Source, 1)
			in.Add(audio.Source, 2)
			require.Equal(t, frame.Format{Video: frame.H264, Audio: frame.Opus, SampleRate: 48000, Channels: 2}, in.Format())
			for _, s := range []*sender{video, audio} {
				s.Stream(0).SetClock(rtpstream.SenderClock{NTP: 1 << 62, RTPTimestamp: s.timestamp(0)})
			}
			sps := []byte("\x67\x64\x00\x0a\xac\xb2\x0e\x4f\x3c\x98\x08\x80\x00\x00\x03\x00\x80\x00\x00\x1e\x07\x89\x13\x24")
			type packet struct {
				due  time.Duration
				send func()
			}
			var packets []packet
			const count = 300
			random, seq := rand.New(rand.NewPCG(seed, 1)), 65500
			for n := range count {
				number, taken := binary.BigEndian.AppendUint16(nil, uint16(n)), time.Duration(n)*interval
				packets = append(packets, packet{taken, func() { audio.write(0, n, n, false, append([]byte{0xf8}, number...)) }})
				payloads := [][]byte{{0x5c, 0x81, 7}, append([]byte{0x5c, 0x41}, number...)} // FU-A (RFC 6184 §5.8)
				jitter := 50
				if n == 0 {
					payloads, jitter = [][]byte{sps, {0x68, 1}, append([]byte{0x65}, number...)}, 1
				}
				for i, payload := range payloads {
					seq++
					at := seq
					packets = append(packets, packet{taken + time.Duration(200+random.IntN(jitter))*ms, func() { video.write(0, at, n, i == len(payloads)-1, payload) }})
				}
			}
			slices.SortStableFunc(packets, func(a, b packet) int { return int(a.due - b.due) })
			finish := collect(t, in)
			for _, p := range packets {
				time.Sleep(p.due - time.Since(video.start))
				p.send()
			}
			synctest.Wait()
			tracks := map[bool][]frame.Frame{}
			for _, f := range finish() {
				require.Len(t, tracks[f.Audio], numberOf(f), "seed %d", seed)
				tracks[f.Audio] = append(tracks[f.Audio], f)
			}
			require.Len(t, tracks[false], count)
			require.Len(t, tracks[true], count)
			require.Len(t, tracks[false][0].Units, 3)
			require.Equal(t, [][]byte{{0x41, 7, 0, 1}}, tracks[false][1].Units)
			for n := 20; n < count; n++ {
				require.InDelta(t, tracks[true][n].PTS, tracks[false][n].PTS, float64(2*ms), "seed %d, frame %d", seed, n)
			}
			require.Zero(t, video.Subscribers()+audio.Subscribers())
		})
	}
}

func TestInputDropsToAKeyframeAfterALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		video, in := newSender("video/VP8", 90000, 1), New()
		in.Add(video.Source, 1)
		finish := collect(t, in)
		var want []int
		for n := range 80 {
			switch n {
			case 10, 30:
			case 20: // the retransmission of 10
				video.requests.Store(0)
				video.write(0, 10, 10, true, vp8(10, false, 160, 0))
				fallthrough
			default:
				video.write(0, n, n, true, vp8(n, n%60 == 0, 160, 0))
			}
			if n < 30 || n >= 60 {
				want = append(want, n)
			}
			if time.Sleep(interval); n == 40 || n == 59 {
				require.Equal(t, n == 59, video.requests.Load() > 0, "a keyframe is requested when the packet is given up")
			}
		}
		video.requests.Store(0)
		in.RequestKeyframe()
		require.EqualValues(t, 1, video.requests.Load())
		var got []int
		for _, f := range finish() {
			got = append(got, numberOf(f))
		}
		require.Equal(t, want, got)
	})
}

func TestInputRefusesAnUnknownCodec(t *testing.T) {
	in := New()
	in.Add(newSender("audio/G722", 8000, 1).Source, 1)
	_, err := in.Read()
	require.ErrorIs(t, err, frame.ErrCodec)
}

func TestMonitorMeasuresAndLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		video, m := newSender("video/VP8", 90000, 2), NewMonitor(time.Now())
		m.Add(video.Source)
		n := 0
		run := func(d time.Duration, width uint16, bytes int) (got Measurement, err error) {
			for end := time.Now().Add(d); err == nil && time.Now().Before(end); n++ {
				time.Sleep(interval)
				if bytes > 0 {
					video.write(0, n, n, true, vp8(n, n%50 == 0, width/2, bytes-12))
					video.write(1, n, n, true, vp8(n, n%50 == 0, width, bytes-12))
				}
				got, err = m.Measure(time.Now())
			}
			return got, err
		}
		for _, width := range []uint16{320, 160} {
			got, err := run(7*time.Second, width, 500)
			require.NoError(t, err)
			size := videoheader.Size{Width: uint32(width), Height: uint32(width / 2)}
			require.Equal(t, Measurement{Heard: true, Video: Figures{Arrives: true, Bitrate: 400_000, Size: size, FrameRate: 50}}, got)
		}

		video.SetMuted(true)
		_, err := run(2*frame.SilenceTimeout, 160, 500)
		require.NoError(t, err, "a muted encoder is not silent")
		video.SetMuted(false)
		_, err = run(frame.SilenceTimeout-time.Second, 0, 0)
		require.NoError(t, err)
		_, err = run(2*time.Second, 0, 0)
		require.ErrorIs(t, err, frame.ErrSilent)

		for range 2 * frame.MaxBitrate / 8 / 1000 * int(measureInterval/time.Second) {
			n++
			video.write(0, n, n, true, vp8(n, true, 160, 1000))
		}
		_, err = run(measureInterval, 160, 500)
		require.ErrorIs(t, err, frame.ErrBitrate)
		m.Close()
		require.Zero(t, video.Subscribers())
		video.Close()
		_, err = m.Measure(time.Now())
		require.ErrorIs(t, err, errUnpublished)
	})
}

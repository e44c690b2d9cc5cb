package input

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/bytecounter"
	"github.com/bluenviron/gortmplib/pkg/handshake"
	"github.com/bluenviron/gortmplib/pkg/message"
	"github.com/bluenviron/gortmplib/pkg/rawmessage"
	srt "github.com/datarhei/gosrt"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

func listenRTMP(t *testing.T, config *tls.Config, handle Handler) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	background(t, func(ctx context.Context) error { return ServeRTMP(ctx, l, config, handle, func(*Encoder, error) {}) })
	return l.Addr().String()
}

func listenSRT(t *testing.T, handle Handler) string {
	l, err := ListenSRT("127.0.0.1:0")
	require.NoError(t, err)
	background(t, func(ctx context.Context) error { return l.Serve(ctx, handle) })
	return l.Addr().String()
}

// certified returns the configuration of a server for 127.0.0.1, and the server whose certificate it has.
func certified(t *testing.T) (*tls.Config, *httptest.Server) {
	server := httptest.NewTLSServer(nil)
	t.Cleanup(server.Close)
	return &tls.Config{Certificates: server.TLS.Certificates}, server
}

func TestFfmpegPublishesByRTMP(t *testing.T) {
	t.Parallel()
	source := encode(t, pictures+noise+likeOBS+"in.flv")
	handle, results := recorder()
	config, _ := certified(t)
	plain := "rtmp://" + listenRTMP(t, nil, handle)
	for _, target := range []string{
		plain + "/live/0123456789",
		"rtmps://" + listenRTMP(t, config, handle) + "/live/0123456789?x=y",
		"-output_ts_offset 16776.7 " + plain + "/live/0123456789", // into extended timestamps
	} {
		out, err := ffmpegIn(t, "", "-i "+source+" -c copy -f flv "+target).CombinedOutput()
		require.NoError(t, err, "%s", out)
		p := await(t, results)
		requireSame(t, source, p, time.Millisecond)
		require.Equal(t, frame.Format{Video: frame.H264, Audio: frame.AAC, SampleRate: 48000, Channels: 2, AudioConfig: p.AudioConfig}, p.Format)
		require.True(t, slices.ContainsFunc(p.video, func(f frame.Frame) bool { return f.PTS > f.DTS }))
	}
	out, err := ffmpegIn(t, "", "-i "+source+" -c copy -f flv "+plain+"/live/wrong").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), ErrKey.Error())

	ffmpegIn(t, "", pictures+"-f flv "+plain+"/live/0123456789").Run()
	require.ErrorContains(t, await(t, results).err, "Sorenson")
}

// firstPictures reads until it has so many pictures.
func firstPictures(n int, in frame.Input, err error) (p played) {
	if p.err = err; err != nil {
		return p
	}
	defer in.Close()
	for p.Format = in.Format(); len(p.video) < n && p.err == nil; {
		var f frame.Frame
		if f, p.err = in.Read(); p.err == nil {
			p.add(f)
		}
	}
	return p
}

// requireLoop checks the start of a stream that repeats a file.
func requireLoop(t *testing.T, source string, p played) {
	t.Helper()
	require.NoError(t, p.err)
	p.video, p.audio = p.video[:25], p.audio[:len(probe(t, source, "a"))]
	requireSame(t, source, p, 2*time.Millisecond)
}

func sendLoop(t *testing.T, source, target string) {
	cmd := ffmpegIn(t, "", "-re -stream_loop -1 -i "+source+" -c copy "+target)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
}

func TestFfmpegPublishesBySRT(t *testing.T) {
	t.Parallel()
	source := encode(t, pictures+noise+likeOBS+"in.mp4")
	results := make(chan played, 2)
	address := listenSRT(t, func(ctx context.Context, e *Encoder) error {
		if e.Protocol != SRT || e.Key != "0123456789" || !e.Remote.Addr().IsLoopback() {
			return ErrKey
		}
		in, err := e.Accept(ctx)
		results <- firstPictures(50, in, err)
		return nil
	})
	for _, options := range []string{"streamid=0123456789", "streamid=#!::m=publish,r=0123456789&passphrase=0123456789"} {
		sendLoop(t, source, "-f mpegts srt://"+address+"?latency=1000000&"+options)
	}
	requireLoop(t, source, await(t, results))
	requireLoop(t, source, await(t, results))
}

func TestSRTCallerLearnsWhyItIsRefused(t *testing.T) {
	t.Parallel()
	causes := make(chan error, 1)
	address := listenSRT(t, func(ctx context.Context, e *Encoder) error {
		if err, ok := map[string]error{"key": ErrKey, "twice": fmt.Errorf("ingress: %w", ErrConflict), "broken": io.ErrClosedPipe}[e.Key]; ok {
			return err
		}
		_, err := e.Accept(ctx)
		causes <- err
		return err
	})
	// The library panics at this handshake, whose extension is cut short.
	stranger, err := net.Dial("udp", address)
	require.NoError(t, err)
	defer stranger.Close()
	stranger.Write(slices.Concat([]byte{0x80}, make([]byte, 15+7), []byte{1}, make([]byte, 12), []byte("\xff\xff\xff\xff"), make([]byte, 25)))
	// On the wire a reason is libsrt's number plus 1000 (URQFailure in its handshake.h).
	for id, code := range map[string]string{"key": "2401", "twice": "2409", "broken": "2500", "0123456789": "1010"} {
		config := srt.DefaultConfig()
		config.StreamId, config.Passphrase, config.ConnectionTimeout = id, "another passphrase", time.Minute
		_, err := srt.Dial("srt", address, config)
		require.ErrorContains(t, err, "("+code+")")
	}
	require.ErrorContains(t, await(t, causes), "passphrase")
}

// fakeEncoder publishes by RTMP in virtual time.
type fakeEncoder struct {
	net.Conn
	writer   *rawmessage.Writer
	statuses chan string
}

func virtualRTMP(t *testing.T, handle Handler) *pipeListener {
	l := &pipeListener{make(chan net.Conn), make(chan struct{})}
	background(t, func(ctx context.Context) error { return ServeRTMP(ctx, l, nil, handle, func(*Encoder, error) {}) })
	return l
}

func publish(t *testing.T, l *pipeListener) *fakeEncoder {
	e := &fakeEncoder{Conn: l.dial("192.0.2.1"), statuses: make(chan string, 8)}
	_, _, err := handshake.DoClient(e, false, false)
	require.NoError(t, err)
	counted := bytecounter.NewReadWriter(e)
	e.writer = &rawmessage.Writer{BW: counted, BCW: counted.Writer}
	e.writer.Initialize()
	go func() {
		defer close(e.statuses)
		r := message.Reader{BR: counted, BCR: counted.Reader, OnAckNeeded: func(uint32) error { return nil }}
		r.Initialize()
		for {
			m, err := r.Read()
			if err != nil {
				return
			}
			if c, ok := m.(*message.CommandAMF0); ok && c.Name == "onStatus" {
				e.statuses <- fmt.Sprint(c.Arguments)
			}
		}
	}()
	require.NoError(t, e.send(byte(message.TypeSetChunkSize), 0, []byte{0, 1, 0, 0}))
	e.writer.SetChunkSize(1 << 16)
	require.NoError(t, e.send(byte(message.TypeCommandAMF0), 0, amf("connect", 1.0, amf0.Object{{Key: "app", Value: "live"}})))
	require.NoError(t, e.send(byte(message.TypeCommandAMF0), 0, amf("publish", 2.0, nil, "0123456789")))
	require.Contains(t, <-e.statuses, "NetStream.Publish.Start")
	return e
}

func amf(values ...any) []byte {
	b, _ := amf0.Data(values).Marshal()
	return b
}

func (e *fakeEncoder) send(kind byte, at time.Duration, body []byte) error {
	return e.writer.Write(&rawmessage.Message{ChunkStreamID: 4, Type: kind, Timestamp: at, Body: body})
}

var (
	sps, pps, sei        = []byte{0x67, 0x42}, []byte{0x68, 0xce}, []byte{0x06, 0x05}
	idr, firstSlice      = []byte{0x65, 0x88, 1}, []byte{0x41, 0x9a, 2}
	laterIDR, laterSlice = []byte{0x65, 0x40, 3}, []byte{0x41, 0x40, 4}
	avcConfigTag         = slices.Concat([]byte{0x17, 0, 0, 0, 0, 1, 0x42, 0, 0, 0xff, 0xe1, 0, 2}, sps, []byte{1, 0, 2}, pps)
)

func avcTag(units ...[]byte) []byte {
	b := []byte{0x27, 1, 0, 0, 0}
	for _, unit := range units {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(unit))), unit...)
	}
	return b
}

func TestEncoderLearnsWhyItsStreamEnds(t *testing.T) {
	stream := func(bitrate int, lasts time.Duration) func(*fakeEncoder) {
		return func(e *fakeEncoder) {
			tag := avcTag(append(bytes.Clone(idr), make([]byte, bitrate/8/25)...))
			err := e.send(tagVideo, 0, avcConfigTag)
			for at := time.Duration(0); at < lasts && err == nil; at += 40 * time.Millisecond {
				e.SetWriteDeadline(time.Now().Add(time.Second))
				err = e.send(tagVideo, at, tag)
				time.Sleep(40 * time.Millisecond)
			}
		}
	}
	for name, c := range map[string]struct {
		send  func(*fakeEncoder)
		want  error
		after time.Duration
	}{
		"nothing":          {func(*fakeEncoder) {}, frame.ErrSilent, silenceTimeout},
		"only its config":  {stream(0, 0), frame.ErrSilent, silenceTimeout},
		"45 Mbit/s, stall": {stream(45e6, 5*time.Second), frame.ErrSilent, 5*time.Second + silenceTimeout},
		"100 Mbit/s":       {stream(100e6, time.Minute), frame.ErrBitrate, 3600 * time.Millisecond},
		"Speex":            {func(e *fakeEncoder) { e.send(tagAudio, 0, []byte{0xb2, 1}) }, frame.ErrCodec, 0},
		"H.266":            {func(e *fakeEncoder) { e.send(tagVideo, 0, []byte("\x90vvc1..")) }, frame.ErrCodec, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				handle, results := recorder()
				e, start := publish(t, virtualRTMP(t, handle)), time.Now()
				done := make(chan struct{})
				go func() { c.send(e); close(done) }()
				err := (<-results).err
				require.ErrorIs(t, err, c.want)
				require.InDelta(t, c.after, time.Since(start), float64(200*time.Millisecond))
				require.Contains(t, <-e.statuses, err.Error())
				<-done
			})
		})
	}
}

func TestAnnouncedTracksAreWaitedForBriefly(t *testing.T) {
	for field, wait := range map[string]time.Duration{"height": 0, "audiocodecid": probeTime} {
		synctest.Test(t, func(t *testing.T) {
			began := make(chan time.Time)
			e := publish(t, virtualRTMP(t, func(ctx context.Context, e *Encoder) error {
				_, err := e.Accept(ctx)
				began <- time.Now()
				return err
			}))
			e.send(tagData, 0, amf("@setDataFrame", "onMetaData", amf0.ECMAArray{{Key: "videocodecid", Value: 7.0}, {Key: field, Value: 10.0}}))
			e.send(tagVideo, 0, avcTag(idr))
			e.send(tagVideo, time.Millisecond, avcTag(firstSlice))
			start := time.Now()
			require.Equal(t, wait, (<-began).Sub(start))
		})
	}
}

func TestStrangersAreLimitedInNumberAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handle, _ := recorder()
		l := virtualRTMP(t, handle)
		isOpen := func(c net.Conn) bool {
			synctest.Wait()
			return c.SetDeadline(time.Time{}) == nil
		}
		for range maxPendingPerAddress + 1 {
			publish(t, l) // An accepted encoder has no place among them.
		}
		var silent []net.Conn
		dial := func(format string, n int) {
			for i := range n {
				silent = append(silent, l.dial(fmt.Sprintf(format, i)))
			}
		}
		open := func() int {
			return len(slices.DeleteFunc(slices.Clone(silent), func(c net.Conn) bool { return !isOpen(c) }))
		}
		dial("2001:db8::%x", 3*maxPendingPerAddress)
		require.Equal(t, maxPendingPerAddress, open(), "of one /64")
		dial("2001:db8:1:%x::", maxPending)
		require.Equal(t, maxPending, open())
		publish(t, l)
		time.Sleep(handshakeTimeout)
		require.Zero(t, open())
		time.Sleep(silenceTimeout)
	})
}

func TestConnectionsThatAwaitTheirHandlerAreLimited(t *testing.T) {
	var l lobby
	var first *place
	for range maxPendingPerAddress {
		first = l.enter(outside, io.NopCloser(nil))
		first.keep()
	}
	require.Nil(t, l.enter(outside, nil))
	require.NotNil(t, l.enter(inside, nil))
	first.leave()
	require.NotNil(t, l.enter(outside, nil))
}

func TestSplitPicturesAreJoined(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for name, split := range map[string]func(units [][]byte) [][]byte{
		"whole":    func(units [][]byte) [][]byte { return [][]byte{avcTag(units...)} },
		"SEI only": func(units [][]byte) [][]byte { return [][]byte{avcTag(units[0]), avcTag(units[1:]...)} },
		"slices":   func(units [][]byte) [][]byte { return [][]byte{avcTag(units[0]), avcTag(units[1]), avcTag(units[2])} },
		"anywhere": func(units [][]byte) [][]byte {
			tag := avcTag(units...)
			cut := 6 + random.IntN(len(tag)-6)
			if cut == len(avcTag(units[:2]...)) { // It could not be foreseen after whole pictures.
				cut++
			}
			return [][]byte{tag[:cut], append(avcTag(), tag[cut:]...)}
		},
	} {
		var want []frame.Frame
		p := demux(func(s *stream, p *played) error {
			d := newFLV(s)
			require.NoError(t, d.tag(tagVideo, 1<<32-200, avcConfigTag))
			for i := range int64(40) {
				units, at := [][]byte{sei, firstSlice, laterSlice}, 1<<32-200+40*i
				want = append(want, frame.Frame{PTS: ticks(at, 1000), DTS: ticks(at, 1000), Units: units})
				if i%10 == 0 {
					units = [][]byte{sei, idr, laterIDR}
					want[i].Units = append([][]byte{sps, pps}, units...)
				}
				for _, tag := range split(units) {
					require.NoError(t, d.tag(tagVideo, at%(1<<32), tag))
				}
				if i >= heldPictures && (name == "whole" || name == "SEI only") {
					require.Len(t, p.video, int(i)+1, "%s: no delay", name)
				}
			}
			return d.video.flush()
		})
		require.Equal(t, want, p.video, name)
	}
}

// Enhanced RTMP v2, ExVideoTagHeader and ExAudioTagHeader.
func TestEnhancedRTMPIsRead(t *testing.T) {
	vps, keyframe := []byte{0x40, 1, 9}, []byte{0x26, 1, 0x80}
	hvcC := slices.Concat(make([]byte, 21), []byte{3, 1, 32, 0, 1, 0, 3}, vps)
	p := demux(func(s *stream, _ *played) error {
		d := newFLV(s)
		return errors.Join(
			d.tag(tagVideo, 0, append([]byte("\x90hvc1"), hvcC...)),
			d.tag(tagAudio, 0, []byte("\x90OpusOpusHead\x01\x01")),
			d.tag(tagVideo, 40, append([]byte("\x91hvc1\xff\xff\xf6\x00\x00\x00\x03"), keyframe...)),
			d.tag(tagVideo, 40, []byte("\x96\x03av01\x01another track")),
			d.tag(tagAudio, 20, []byte("\x95\x11Opus\x01\x00\x00\x01b\x00\x00\x00\x01a")),
			d.video.flush())
	})
	require.NoError(t, p.err)
	require.Equal(t, frame.Format{Video: frame.H265, Audio: frame.Opus, SampleRate: 48000, Channels: 1}, p.Format)
	require.Equal(t, []frame.Frame{{PTS: 30 * time.Millisecond, DTS: 40 * time.Millisecond, Units: [][]byte{vps, keyframe}}}, p.video)
	require.Equal(t, [][]byte{[]byte("a")}, p.audio[0].Units)
}

// recordedConn plays bytes, and takes any answer.
type recordedConn struct {
	net.Conn
	r io.Reader
}

func (c recordedConn) Read(p []byte) (int, error)       { return c.r.Read(p) }
func (c recordedConn) Write(p []byte) (int, error)      { return len(p), nil }
func (c recordedConn) SetWriteDeadline(time.Time) error { return nil }

func FuzzIngressRTMP(f *testing.F) {
	var seed bytes.Buffer
	counted := bytecounter.NewWriter(&seed)
	e := fakeEncoder{writer: &rawmessage.Writer{BW: counted, BCW: counted}}
	e.writer.Initialize()
	e.send(byte(message.TypeCommandAMF0), 0, amf("connect", 1.0, amf0.Object{{Key: "app", Value: "live"}}))
	e.send(byte(message.TypeCommandAMF0), 0, amf("publish", 2.0, nil, "key"))
	e.send(tagData, 0, amf("onMetaData", amf0.ECMAArray{{Key: "width", Value: 1.0}}))
	for _, tag := range [][]byte{avcConfigTag, avcTag(sei, idr), avcTag(laterIDR), []byte("\x90av01\x81\x00\x00\x00\x0a\x01\x00"), []byte("\x91av01\x32\x01\x00")} {
		e.send(tagVideo, 0, tag)
	}
	e.send(tagAudio, 0, []byte{0xaf, 0, 0x11, 0x90})
	e.send(tagAudio, 0, []byte{0xaf, 1, 1})
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		requireBounded(t, demux(func(s *stream, _ *played) error {
			c := newRTMPConn(recordedConn{r: bytes.NewReader(slices.Concat([]byte{3}, make([]byte, 2*1536), b))})
			if _, err := c.awaitPublish(); err != nil {
				return err
			}
			return c.media(s, func(command) (bool, error) { return false, nil })
		}))
	})
}

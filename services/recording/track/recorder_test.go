package track

import (
	"errors"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
)

type noFeedback struct{}

func (noFeedback) RequestKeyframe(uint8, rtpstream.KeyframeReason) {}
func (noFeedback) DemandChanged()                                  {}

// brokenFile fails with its error, if it has one.
type brokenFile struct{ write, close error }

func (f brokenFile) Write(b []byte) (int, error) { return len(b), f.write }
func (f brokenFile) Close() error                { return f.close }

func discard(FileInfo) (io.WriteCloser, error) { return brokenFile{}, nil }

func TestNewRefuses(t *testing.T) {
	for text, c := range map[string]struct {
		info      rtpstream.SourceInfo
		encrypted bool
	}{
		`"audio/G722"`:                    {info: rtpstream.SourceInfo{MIMEType: "audio/G722", Audio: true}},
		`"audio/opus"`:                    {info: rtpstream.SourceInfo{MIMEType: Opus}},
		"AV1 under end-to-end encryption": {rtpstream.SourceInfo{MIMEType: AV1}, true},
	} {
		source := rtpstream.NewSource(c.info, noFeedback{})
		_, err := New(Config{Source: source, Encrypted: c.encrypted, Create: discard})
		assert.ErrorIs(t, err, ErrCodec)
		assert.ErrorContains(t, err, text)
		assert.Zero(t, source.Subscribers())
	}
}

func TestErrorsOfTheFileStay(t *testing.T) {
	full := errors.New("the disk is full")
	for name, create := range map[string]func(FileInfo) (io.WriteCloser, error){
		"create": func(FileInfo) (io.WriteCloser, error) { return nil, full },
		"write":  func(FileInfo) (io.WriteCloser, error) { return brokenFile{write: full}, nil },
		"close":  func(FileInfo) (io.WriteCloser, error) { return brokenFile{close: full}, nil },
	} {
		simulate(t, func(r *rig) {
			c := r.camera(1, frameInterval)
			k, err := New(Config{Source: c.Source, Create: create})
			require.NoError(t, err)
			for range 2 {
				r.runUntil(r.now() + flushEvery)
				assert.Equal(t, name != "close", errors.Is(k.Flush(r.now()), full), name)
			}
			assert.ErrorIs(t, k.Close(r.now()), full)
			assert.Zero(t, c.Subscribers())
		})
	}
}

func TestLateFlushDropsAndCounts(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(1, frameInterval)
		c.packets, r.paused = 15, true
		k := r.record(Config{Source: c.Source})
		r.runUntil(6*time.Second - ms)
		r.paused = false
		r.runUntil(8 * time.Second)
		frames := k.finish()
		shots := decode(t, frames)
		assert.EqualValues(t, 180*15-videoInboxPackets, k.Stats().Dropped)
		assert.Equal(t, videoInboxPackets/15, absent(numbersOf(shots))[0])
		assert.Equal(t, 239, shots[len(shots)-1].number)
		for i, s := range shots {
			assert.InDelta(t, time.Duration(s.number)*frameInterval+20*ms, frames[i].At, float64(ms))
		}
	})
}

func TestCloseReleasesEveryPacket(t *testing.T) {
	simulate(t, func(r *rig) {
		c := r.camera(2, frameInterval)
		k := r.record(Config{Source: c.Source})
		var all keeper
		c.Subscribe(&all).SetDemand(rtpstream.Everything(rtpstream.AllEncodings))
		c.delay = lossy(.05, 100*ms, 2)
		r.runUntil(2200 * ms)
		require.NotEmpty(t, k.finish())
		require.NoError(t, k.Close(r.now()))
		assert.Equal(t, 1, k.closes)
		c.Close()
		for _, p := range all {
			p.Release()
			require.Nil(t, p.Stream, "the last release resets a packet")
		}
	})
}

type keeper []*rtpstream.Packet

func (k *keeper) WritePacket(p *rtpstream.Packet) { *k = append(*k, p.Retain()) }

func TestPacketsArriveDuringFlushAndClose(t *testing.T) {
	l := newLoad(t, discard, 1, time.Now)
	var wg sync.WaitGroup
	wg.Go(func() {
		for range 20 {
			l.produce()
		}
	})
	for _, k := range l.recorders {
		wg.Go(func() {
			for range 20 {
				assert.NoError(t, k.Flush(time.Since(l.start)))
				k.Stats()
			}
			assert.NoError(t, k.Close(time.Since(l.start)))
		})
	}
	wg.Wait()
}

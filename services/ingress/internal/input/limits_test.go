package input

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// The limit is on the media. The headers of a protocol and frameCost come on top of it.
func TestStreamAtTheBitrateLimitGoesOn(t *testing.T) {
	const fps = 60
	play := func(t *testing.T, file bool, bitrate int) error {
		unit := make([]byte, bitrate/8/fps)
		return drain(open(t.Context(), func(s *stream) (err error) {
			s.paced = file
			err = s.declare(frame.Format{Video: frame.VP8})
			for at := time.Duration(0); err == nil && at < 10*time.Minute; at += time.Second / fps {
				if !file {
					time.Sleep(time.Second / fps)
					err = s.count(len(unit) * 188 / 184) // as MPEG-TS
				}
				if err == nil {
					err = s.emit(frame.Frame{DTS: at, Units: [][]byte{unit}})
				}
			}
			return err
		})).err
	}
	for name, file := range map[string]bool{"live": false, "file": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				require.NoError(t, play(t, file, 50e6))
				began := time.Now()
				require.ErrorContains(t, play(t, file, 60e6), "more than 50 Mbit/s")
				require.Less(t, time.Since(began), time.Minute)
			})
		})
	}
}

func TestLargestFrame(t *testing.T) {
	send := func(t *testing.T, size int) played {
		handle, results := recorder()
		e := publish(t, virtualRTMP(t, handle))
		large := append(bytes.Clone(firstSlice), bytes.Repeat([]byte{1}, size-len(firstSlice))...)
		for i, tag := range [][]byte{avcConfigTag, avcTag(idr), avcTag(large), avcTag(firstSlice)} {
			_ = e.SetWriteDeadline(time.Now().Add(time.Second))
			_ = e.send(tagVideo, time.Duration(i)*time.Second, tag) // fails after a refusal
		}
		return <-results
	}
	synctest.Test(t, func(t *testing.T) {
		largest := 10<<20 - len(avcTag(nil)) // The library limits the message, with its header.
		got := send(t, largest)
		require.True(t, slices.ContainsFunc(got.video, func(f frame.Frame) bool { return sizeOf(f) == largest }), got.err)
		require.ErrorContains(t, send(t, largest+1).err, "exceeds maximum (10485760)")
	})
}

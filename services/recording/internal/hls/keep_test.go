package hls

import (
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestLiveOnlyKeepsTheLatestSegments(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		d := newDisk(t)
		var p *Publisher
		for index := range 100 {
			if index%40 == 0 {
				var err error
				place := Place{Store: d.store, Directory: "d", LiveOnly: true}
				p, err = Claim(t.Context(), place, testStream, Owner{Leg: 1 + index})
				require.NoError(t, err)
			}
			require.NoError(t, addSegment(t, p, index))
			stored := 0
			for _, key := range d.Keys() {
				if strings.HasPrefix(key, "d/90p_") && path.Ext(key) == ".m4s" {
					stored++
				}
			}
			require.Equal(t, min(index+1, keptSegments), stored, index)
			for _, name := range Newest([]byte(d.text("90p.m3u8")), window) {
				require.NotEmpty(t, d.text(name))
			}
		}
		require.NoError(t, p.End(t.Context()))
		require.Contains(t, d.text("90p.m3u8"), endList)
		require.Empty(t, d.text(Whole)+d.text("90p"+wholeSuffix))
	})
}

func TestWholePlaylistHasTheRunsOfOtherDisks(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		former, last := newDisk(t), newDisk(t)
		var p *Publisher
		for leg, d := range []*disk{former, last} { // The legs overlap in the segments 4 and 5.
			d.own = true
			var err error
			p, err = d.claim(t.Context(), leg+1)
			require.NoError(t, err)
			for index := 4 * leg; index < 4*leg+6; index++ {
				require.NoError(t, addSegment(t, p, index))
			}
		}
		for _, key := range former.Keys() {
			if name, _ := CopyName(path.Base(key), "a"); name != "" {
				content := strings.NewReader(former.text(path.Base(key)))
				require.NoError(t, last.store.Put(t.Context(), "d/"+name, content))
			}
		}
		require.NoError(t, p.End(t.Context()))
		names := Newest([]byte(last.text("90p"+wholeSuffix)), 99)
		require.Len(t, names, 10)
		for index, name := range names {
			require.Regexp(t, "_0000"+string(rune('0'+index))+".m4s", name)
			require.NotEmpty(t, last.text(name))
		}
		require.Equal(t, 10, p.Totals().Segments)
	})
}

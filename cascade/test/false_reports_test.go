package test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cascade/internal/fec"
	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/cascade/internal/wire"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// A peer with false reports only harms itself, and still gets its audio.
func TestFalseReportsAreBounded(t *testing.T) {
	testneed.WithoutRace(t)
	for _, tc := range []struct {
		name    string
		lie     func(i uint32, top uint32) wire.Report // one every 25 ms
		flood   int                                    // so many at once
		refused bool
		closed  bool
		video   bool // layers must be withheld, or must not be
	}{
		{name: "everything came at once", video: true, lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i * 25_000, Seq: top, Bytes: i * 1 << 20, Packets: i * 1000}
		}},
		{name: "nothing comes", lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i * 25_000, Seq: top}
		}},
		{name: "hardly anything comes", lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i * 25_000, Seq: top, Bytes: i, Packets: i / 8}
		}},
		{name: "later and later", lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i * 26_000, Seq: top, Bytes: i * 100, Packets: i}
		}},
		{name: "clocks that leap", refused: true, video: true, lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i % 3 * 1_200_000_000, Seq: top, Bytes: i * 1000, Packets: i}
		}},
		{name: "clocks that go backwards", refused: true, video: true, lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: -i * 10_000_000, Seq: top, Bytes: i * 1000, Packets: i}
		}},
		{name: "ages that vary", lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i * 25_000, Seq: top, Age: i % 2 * 59_999_999, Bytes: i * 1000, Packets: i}
		}},
		{name: "packets never sent", refused: true, video: true, lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i * 25_000, Seq: top + 1 + i<<8, Bytes: i * 1000, Packets: i}
		}},
		{name: "a flood", refused: true, closed: true, flood: 25_000, lie: func(i, top uint32) wire.Report {
			return wire.Report{Clock: i * 25_000, Seq: top, Bytes: i * 1000, Packets: i}
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newHostileTest(t, false)
				lane := s.lanes()[0]
				cam, mic := linktest.NewCamera("TR_cam", false, 1), linktest.NewCamera("TR_mic", true, 1)
				mic.Size = 150
				s.a.offer("TR_cam", cam.Source)
				s.a.offer("TR_mic", mic.Source)
				s.pull(1, "TR_cam")
				s.pull(2, "TR_mic")
				time.Sleep(time.Second)
				l := s.a.link(t, "hostile")
				offered, mics := int64(0), int64(0)
				for i := range uint32(8_000) { // 8 s of 2 Mbit/s of video and 60 kbit/s of audio
					if i%4 == 0 {
						cam.Write(0)
						offered += int64(cam.Size)
					}
					if i%20 == 0 {
						mic.Write(0)
						mics++
						offered += int64(mic.Size)
					}
					if i%25 == 0 && i > 0 {
						b := wire.AppendReport(nil, tc.lie(i/25, l.Sender.Highest()))
						for range max(tc.flood, 1) {
							_ = lane.SendDatagram(b)
						}
					}
					if time.Sleep(ms); !s.linked() {
						break
					}
				}
				require.Equal(t, !tc.closed, s.linked())
				if tc.refused {
					require.NotZero(t, s.drops("bad_report"))
				}
				if !tc.closed {
					time.Sleep(100 * ms)
					t.Logf("%d of %d bytes, %d of %d audio packets, %v, %v", s.mediaBytes.Load(), offered, s.heard.Load(), mics, s.a.status(t, "hostile").Rate, s.a.status(t, "hostile").Drops)
					require.LessOrEqual(t, s.mediaBytes.Load(), offered+offered*fec.RepairPercent/100+fec.StartSavings, "no more than was offered, and repair in its budget")
					require.Equal(t, mics, s.heard.Load(), "audio is let through")
					if tc.video {
						require.Greater(t, s.mediaBytes.Load(), offered*9/10)
					}
				}
				s.end()
			})
		})
	}
}

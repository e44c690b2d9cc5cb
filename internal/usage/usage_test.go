package usage

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// keep runs a collector for some time, and returns what it then has, and its log.
func keep(t *testing.T, file, region string, d time.Duration, look func(since, now time.Time) Sample) (Stored, string) {
	var log bytes.Buffer
	c := NewCollector(file, Machine{Region: region, Cores: 4}, look, slog.New(slog.NewTextHandler(&log, nil)))
	ctx, cancel := context.WithTimeout(t.Context(), d+time.Second)
	defer cancel()
	require.NoError(t, c.Run(ctx))
	text, err := c.Encode()
	require.NoError(t, err)
	s, err := Decode(text)
	require.NoError(t, err)
	return s, log.String()
}

// ringing returns a node with ten participants that has had one more ring at each look.
func ringing() func(_, _ time.Time) Sample {
	rings := 0.0
	return func(_, _ time.Time) Sample {
		rings++
		return Sample{Level{Participants: 10}, Sums{Counters: Counters{Rings: rings}}}
	}
}

func TestHistorySurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "usage.json")
		keep(t, file, "eu", time.Minute, ringing())
		s, log := keep(t, file, "eu", time.Minute, ringing())
		require.Empty(t, log)
		require.InDelta(t, 8, s.Days[DayOf(time.Now())].Rings, 0, "the counters begin at 0 with each start")
		require.Equal(t, Hour{120, 1200, Level{Participants: 10}}, s.Hours[time.Now().Unix()/3600])

		s, _ = keep(t, file, "us", time.Minute, ringing())
		require.InDelta(t, 60, s.Hours[time.Now().Unix()/3600].Seconds, 0, "a node that has moved begins anew")
	})
}

func TestPeakIsTheMeanOfAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		levels := []float64{0, 0, 0, 0, 100, 20, 20, 20, 20}
		s, _ := keep(t, filepath.Join(t.TempDir(), "f"), "eu", 9*Interval, func(_, _ time.Time) (s Sample) {
			s.Level.Participants, levels = levels[0], levels[1:]
			return s
		})
		require.InDelta(t, 40, s.Peaks[DayOf(time.Now())], 1e-9)
	})
}

func TestFilesThatCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "usage.json")
		for text, kept := range map[string]bool{`{"format":1,"hours":`: false, `{"format":1,"peaks":{"1":-1}}`: false, `{"format":2,"hours":[]}`: true} {
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			s, log := keep(t, file, "eu", Interval, ringing())
			require.Len(t, s.Hours, 1)
			require.Contains(t, log, "history of the load")
			now, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, kept, string(now) == text, text)
		}
	})
}

func TestHistoryIsBounded(t *testing.T) {
	h, now := NewHistory(), time.Unix(0, 0)
	for hour := range 24 * 120 {
		var s Sample
		for i := range 15 {
			s.AddRoom(&Room{People: 1 + (hour*15+i)%30_000, Here: 1, Regions: []string{fmt.Sprint("region-", hour*15+i)}}, false)
		}
		now = now.Add(time.Hour)
		h.Add(now, s, Level{Participants: 1})
	}
	require.Len(t, h.Peaks, PeakDays+1)
	require.Len(t, h.Days, DetailDays+1)
	require.Len(t, h.Days[DayOf(now)-1].Regions, maxKeys)
	text, err := encode(Machine{}, h)
	require.NoError(t, err)
	require.Less(t, len(text), 100_000)
	require.Equal(t, []int{20, 20, 30, 100, 100, 2000}, []int{rounded(20), rounded(24), rounded(25), rounded(96), rounded(149), rounded(1500)})
}

// Two nodes see the same region, but each has its own clients.
func TestReportMergesARegion(t *testing.T) {
	r := Report{Time: time.Unix(86400, 0)}
	for i, here := range []int{40, 60} {
		s, h := Sample{Level: Level{Participants: 100, Memory: float64(here)}}, NewHistory()
		s.AddRoom(&Room{People: 100, Senders: 1, Here: here, SendersHere: i, Cameras: i}, false)
		h.Add(r.Time, s, s.Level)
		text, err := encode(Machine{Region: "a lie", Cores: 2}, h)
		require.NoError(t, err)
		r.Add(Node{Machine: Machine{Region: "eu"}}, text)
	}
	r.Add(Node{ID: "silent", Problem: "no answer"}, nil)
	r.Add(Node{ID: "broken"}, []byte("{"))
	require.Equal(t, Hour{15, 1500, Level{Participants: 100, Memory: 60, Viewers: 100}}, r.Regions["eu"].Hours[24])
	require.Equal(t, Sums{Events: 1, EventSeconds: 15, Viewers: 99 * 15, StageCameras: 15}, r.Regions["eu"].Days[1])
	require.Equal(t, Machine{Region: "eu", Cores: 2}, r.Nodes[0].Machine)
	require.Equal(t, "no answer", r.Nodes[2].Problem)
	require.NotEmpty(t, r.Nodes[3].Problem)
}

func TestMachineMemory(t *testing.T) {
	root := fstest.MapFS{}
	require.Zero(t, MachineMemory(root))
	root["proc/meminfo"] = &fstest.MapFile{Data: []byte("MemTotal:        8000 kB\nMemFree: 1 kB\n")}
	root["proc/self/cgroup"] = &fstest.MapFile{Data: []byte("0::/a/b\n")}
	root["sys/fs/cgroup/a/b/memory.max"] = &fstest.MapFile{Data: []byte("max\n")}
	require.InDelta(t, 8000*1024, MachineMemory(root), 0)
	root["sys/fs/cgroup/a/memory.max"] = &fstest.MapFile{Data: []byte("5000\n")}
	require.InDelta(t, 5000, MachineMemory(root), 0)
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"format":1,"region":"eu","hours":{"24":{"seconds":15,"peak":{"cpu":1}}},"days":{"1":{"seconds_by_size":{"2":30}}},"peaks":{"1":2}}`))
	f.Add([]byte(`{"format":1}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, err := Decode(text); err == nil {
			s.Add(time.Unix(86400, 0), Sample{}, Level{})
			_, err := encode(s.Machine, s.History)
			require.NoError(t, err)
		}
	})
}

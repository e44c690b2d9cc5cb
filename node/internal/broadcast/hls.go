package broadcast

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file has a station's part in the live egress of its room.

const (
	hlsStarting = time.Second / 2 // between two looks at the egress
	hlsRunning  = 3 * time.Second
	hlsTimeout  = 15 * time.Second
	hlsLingers  = 2 * time.Minute  // after the last viewer has wanted it
	hlsGap      = 30 * time.Second // without anybody in the room, as while an encoder reconnects
	hlsPatience = 3                // failures in a row that a playlist outlasts, as when its node is replaced
)

// egress is what a station knows of HLS.
type egress struct {
	id, playlist, problem string
	failures              int
}

// followHLS keeps the egress running while it is wanted. It waits through a gap in the media, so that players keep their playlist.
func (st *station) followHLS(ctx context.Context) {
	retries := wait.Backoff{Min: time.Second, Max: hlsTimeout}
	for pause := time.Duration(0); wait.ForWake(ctx, pause, st.wakeHLS); {
		st.lock.Lock()
		e, sc, wanted, attended := st.hls, st.scene, time.Since(st.wantedAt) < hlsLingers, time.Since(st.attendedAt) < hlsGap
		st.lock.Unlock()
		pause = hlsRunning
		asking, cancel := context.WithTimeout(st.ctx, hlsTimeout) // It outlasts ctx, so that an egress that starts can be stopped.
		switch {
		case wanted && sc.told && sc.live:
			if id, playlist, err := st.deps.Rooms.StartHLS(asking, st.room); err == nil {
				if e = (egress{id: id, playlist: playlist}); playlist == "" {
					pause = hlsStarting
				}
				retries.Reset()
			} else if e.failures, pause = e.failures+1, retries.Next(); e.playlist == "" || e.failures > hlsPatience {
				e.playlist, e.problem = "", err.Error()
			}
		case wanted && attended, sc.shared && e.id != "":
		case e.id == "" || st.deps.Rooms.StopHLS(asking, st.room, e.id) == nil:
			e = egress{}
		}
		cancel()
		st.lock.Lock()
		st.hls = e
		st.lock.Unlock()
	}
}

// endHLS tries until the egress has stopped, since whoever has its URL can watch until then. Other links of the room start one with a new URL.
func (st *station) endHLS() {
	st.lock.Lock()
	id := st.hls.id
	st.lock.Unlock()
	ctx, cancel := context.WithTimeout(st.ctx, 4*hlsTimeout)
	defer cancel()
	for retries := (wait.Backoff{Min: time.Second, Max: hlsTimeout}); id != ""; {
		err := st.deps.Rooms.StopHLS(ctx, st.room, id)
		if err == nil {
			return
		}
		if !retries.Wait(ctx) {
			st.log.Warn("HLS of a broadcast not stopped", "room", st.room, "recording", id, "err", err)
			return
		}
	}
}

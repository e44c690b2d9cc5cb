package broadcast

import (
	"cmp"
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// This file has a station's part in the live egress of its room.

const (
	hlsStarting = time.Second / 2 // between two looks at the egress
	hlsRunning  = 3 * time.Second
	hlsTimeout  = 15 * time.Second
	hlsRetry    = time.Minute      // at most, between two egresses that fail
	hlsLingers  = 2 * time.Minute  // after the last viewer has wanted it
	hlsGap      = 30 * time.Second // without anybody in the room, as while an encoder reconnects
	hlsPatience = 3                // failures in a row that a playlist outlasts, as when its node is replaced
)

// egress is what a station knows of HLS.
type egress struct {
	id, playlist, problem string
	failures              int    // to ask for it, in a row
	failed                string // why its predecessor has failed, until it has proven to work
}

// followHLS keeps the egress running while it is wanted. It waits through a gap in the media, so that players keep their playlist.
func (st *station) followHLS(ctx context.Context) {
	retries := wait.Backoff{Min: time.Second, Max: hlsRetry}
	for pause := time.Duration(0); wait.ForWake(ctx, pause, st.wakeHLS); {
		st.lock.Lock()
		e, sc, wanted, attended := st.hls, st.scene, time.Since(st.wantedAt) < hlsLingers, time.Since(st.attendedAt) < hlsGap
		st.lock.Unlock()
		pause = hlsRunning
		asking, cancel := context.WithTimeout(st.ctx, hlsTimeout) // It outlasts ctx, so that an egress that starts can be stopped.
		switch {
		case wanted && sc.told && sc.live:
			e, pause = st.startHLS(asking, e, &retries)
		case wanted && attended, sc.shared && e.id != "":
		case e.id == "" || st.deps.Rooms.Stop(asking, st.room, e.id) == nil:
			e = egress{}
		}
		cancel()
		st.lock.Lock()
		st.hls = e
		st.lock.Unlock()
	}
}

// startHLS returns what follows a state of the egress, and when to look again.
func (st *station) startHLS(ctx context.Context, before egress, retries *wait.Backoff) (_ egress, pause time.Duration) {
	now, err := st.deps.Rooms.StartHLS(ctx, st.room)
	if err != nil {
		if before.failures++; before.playlist == "" || before.failures > hlsPatience {
			before.playlist, before.problem = "", err.Error()
		}
		return before, retries.Next()
	}
	e := egress{id: now.Egress, playlist: now.Playlist, failed: before.failed}
	if pause = hlsRunning; e.playlist == "" {
		pause = hlsStarting
	}
	switch {
	case before.id != "" && before.id != e.id: // An egress starts before it finds out that it cannot work.
		if e.failed = st.deps.Rooms.HLSFailure(ctx, st.room, before.id); e.failed != "" {
			pause = retries.Next()
		}
	case before.playlist != "":
		e.failed = ""
		retries.Reset()
	}
	if e.problem = now.Problem; e.playlist == "" {
		e.problem = cmp.Or(e.problem, e.failed)
	}
	return e, pause
}

// endEgresses stops HLS and the copy. Other links of the room start HLS with a new URL.
func (st *station) endEgresses() {
	st.lock.Lock()
	hls, kept, alone := st.hls.id, st.copy.id, st.link.ended(time.Now()) && st.scene.people && !st.scene.shared
	st.lock.Unlock()
	ctx, cancel := context.WithTimeout(st.ctx, 4*hlsTimeout)
	defer cancel()
	if hls == "" && alone { // A station that has failed may have left it running.
		hls = st.deps.Rooms.RunningHLS(ctx, st.room)
	}
	st.stopEgress(ctx, hls)
	st.stopEgress(ctx, kept)
}

// stopEgress tries until the egress has stopped, since whoever has the URL of HLS can watch until then.
func (st *station) stopEgress(ctx context.Context, id string) {
	for retries := (wait.Backoff{Min: time.Second, Max: hlsTimeout}); id != ""; {
		err := st.deps.Rooms.Stop(ctx, st.room, id)
		if err == nil {
			return
		}
		if !retries.Wait(ctx) {
			st.log.Warn("egress of a broadcast not stopped", "room", st.room, "recording", id, "err", err)
			return
		}
	}
}

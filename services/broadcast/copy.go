package broadcast

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/internal/wait"
)

// keptCopy is what a station knows of the recording of a link with Record.
type keptCopy struct{ id, problem string }

// followCopy starts a recording each time that the room opens and goes live. So one that a host stops stays stopped.
func (st *station) followCopy(ctx context.Context) {
	retries := wait.Backoff{Min: time.Second, Max: hlsRetry}
	for pause, begun := time.Duration(0), 0; wait.For(ctx, pause); {
		st.lock.Lock()
		l, sc := st.link, st.scene
		st.lock.Unlock()
		if pause = roomInterval; !sc.told || !sc.live || sc.notices == begun || l.ended(time.Now()) {
			continue
		}
		// It outlasts ctx, so that a recording that starts can be stopped.
		asking, cancel := context.WithTimeout(st.ctx, hlsTimeout)
		id, err := st.deps.Rooms.Record(asking, st.room, l.ID)
		cancel()
		st.lock.Lock()
		if err != nil {
			st.copy.problem, pause = err.Error(), retries.Next()
		} else {
			st.copy, begun = keptCopy{id: id}, sc.notices
			retries.Reset()
		}
		st.lock.Unlock()
	}
}

package localroom

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/sfu/signal"
)

const tickInterval = time.Second

// endAgain is the time after which a node that stops ends its remaining rooms once more.
const endAgain = 100 * time.Millisecond

// sweepPause is the time between two steps of a sweep. A sweep visits a few rooms in each step, spread over half of its interval, because
// work in all rooms at the same time would delay media.
const sweepPause = 10 * time.Millisecond

// minSweepRooms is the least number of rooms in a step: a wake-up costs as much as the work in several rooms.
const minSweepRooms = 10

// roomSweep runs periodic work in all rooms.
type roomSweep struct {
	do     func(*Room) // the work, run in the room's goroutine
	due    []*Room
	atOnce int
}

// begin starts the next sweep. Sweeps start every interval. Rooms that the previous one has not reached are visited immediately.
func (r *roomSweep) begin(rooms []*Room, interval time.Duration) {
	r.atOnce = len(r.due)
	r.next()
	steps := int(interval / 2 / sweepPause)
	r.due, r.atOnce = rooms, max((len(rooms)+steps-1)/steps, minSweepRooms)
}

// next visits the next few rooms, and reports whether others are left.
func (r *roomSweep) next() bool {
	some := r.due[:min(r.atOnce, len(r.due))]
	r.due = r.due[len(some):]
	for _, room := range some {
		room.post(func() { r.do(room) })
	}
	return len(r.due) > 0
}

// Run triggers the periodic work of all rooms until ctx ends. Then it ends the rooms, and waits for their goroutines.
func (g *Registry) Run(ctx context.Context) error {
	tick, speak := time.NewTicker(tickInterval), time.NewTicker(speakerInterval)
	defer speak.Stop()
	defer tick.Stop()
	more := time.NewTimer(time.Hour)
	defer more.Stop()
	more.Stop()
	ticks, rankings := roomSweep{do: func(r *Room) { r.tick(time.Now()) }}, roomSweep{do: (*Room).rankSpeakersNow}
	step := func() {
		ticksLeft, rankingsLeft := ticks.next(), rankings.next()
		if ticksLeft || rankingsLeft {
			more.Reset(sweepPause)
		}
	}
	for {
		select {
		case now := <-tick.C:
			g.protocols.expire(now)
			g.departures.expire(now)
			ticks.begin(g.All(), tickInterval)
			step()
		case <-more.C:
			step()
		case <-speak.C:
			rankings.begin(g.All(), speakerInterval)
			step()
		case <-ctx.Done():
			g.endAll()
			return nil
		}
	}
}

// endAll ends the rooms, and waits for their goroutines. It ends them repeatedly, because a busy room may still have joins in its queue.
func (g *Registry) endAll() {
	ended := make(chan struct{})
	go func() {
		g.wg.Wait()
		close(ended)
	}()
	again := time.NewTicker(endAgain)
	defer again.Stop()
	for {
		for _, r := range g.All() {
			r.post(func() { r.endForAll(int32(signal.LeaveServerShutdown)) })
		}
		select {
		case <-ended:
			return
		case <-again.C:
		}
	}
}

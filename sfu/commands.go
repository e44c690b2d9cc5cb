package sfu

import "github.com/meridian-sfu/meridian/internal/media/rtpstream"

// maxCommands is how many commands may wait for an endpoint. It is far more than a well-behaved client and room cause.
const maxCommands = 1024

// commandQueue has the commands that wait for an endpoint's loop. A channel of functions would take memory for maxCommands from the
// start; channels of empty values take none.
type commandQueue struct {
	list    rtpstream.Queue[func()]
	places  chan struct{} // has a value for each command that is in the list, or about to be
	waiting chan struct{} // has a value for each command in the list
}

func newCommandQueue() *commandQueue {
	q := &commandQueue{places: make(chan struct{}, maxCommands), waiting: make(chan struct{}, maxCommands)}
	q.list.Init(maxCommands)
	return q
}

// add appends a command for which a place was taken.
func (q *commandQueue) add(f func()) {
	q.list.Put(f)
	q.waiting <- struct{}{}
}

// next removes the oldest command, after a value was received from waiting.
func (q *commandQueue) next() func() {
	f, _ := q.list.Pop()
	<-q.places
	return f
}

// do enqueues a command. If the queue is full, the endpoint ends.
func (e *Endpoint) do(f func()) {
	select {
	case <-e.ctx.Done():
	case e.commands.places <- struct{}{}:
		e.commands.add(f)
	default:
		e.cancel(ErrOverloaded)
	}
}

// post enqueues an event of a connection. It waits for room in the queue, which exerts back-pressure on the network.
func (e *Endpoint) post(f func()) {
	select {
	case <-e.ctx.Done():
	case e.commands.places <- struct{}{}:
		e.commands.add(f)
	}
}

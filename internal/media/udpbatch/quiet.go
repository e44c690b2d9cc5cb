package udpbatch

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
)

// Quiet holds sockets that cause no wake-ups, for use instead of a group opened by Listen. Go's poller watches all regular sockets,
// so the process is woken for each received packet, even if no goroutine waits for it, and for each message that has been sent.
// Readers of quiet sockets can sleep while packets accumulate. Of the sockets that Spread returns, only the Writers are quiet.
type Quiet struct {
	Readers []*Reader // one per socket of the group; those of NewQuiet are for Await and Take
	Writers []*Writer // one per socket of the group

	files  []io.Closer
	closed atomic.Bool
}

// Close closes the sockets. Reads then return net.ErrClosed.
func (q *Quiet) Close() error {
	q.closed.Store(true)
	var errs []error
	for _, f := range q.files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}

// ended returns err, or net.ErrClosed if the sockets were closed. q may be nil.
func (q *Quiet) ended(err error) error {
	if err != nil && q != nil && q.closed.Load() {
		return net.ErrClosed
	}
	return err
}

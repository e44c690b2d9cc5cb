package rings

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// ErrNoRing means that a call was accepted, and its callee's device did not ring.
var ErrNoRing = errors.New("accepted, but did not ring")

// Devices are the connected users of Run, for a benchmark that decides itself when they call. It is safe for concurrent use.
type Devices struct {
	run     *run
	cancel  context.CancelFunc
	calls   atomic.Int64
	ringing sync.Map // from a call's metadata to a chan time.Time
}

// Connect connects users, each with one device, to the nodes at some base URLs.
func Connect(ctx context.Context, nodes []string, key, secret string, users int) (*Devices, error) {
	ctx, cancel := context.WithCancel(ctx)
	d := &Devices{run: &run{Config: Config{Nodes: nodes, Key: key, Secret: secret, Devices: users}}, cancel: cancel}
	for _, url := range nodes {
		d.run.clients = append(d.run.clients, newClient(url, users))
	}
	d.run.rang = func(_, _ *caller, metadata string) {
		if rang, ok := d.ringing.LoadAndDelete(metadata); ok {
			rang.(chan time.Time) <- time.Now()
		}
	}
	if err := d.run.connect(ctx, nil); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Ring starts a call, and returns when its callee's device rang, which then declines. Errors: a *load.RefusedError, ErrNoRing when ctx ends, and
// those of the connection.
func (d *Devices) Ring(ctx context.Context) (time.Time, error) {
	n := int(d.calls.Add(1))
	from, to := d.run.pair(n)
	metadata, rang := strconv.Itoa(n), make(chan time.Time, 1)
	d.ringing.Store(metadata, rang)
	defer d.ringing.Delete(metadata)
	if err := d.run.do(ctx, from, http.MethodPost, "/v1/calls", `{"to":["`+to.id+`"],"metadata":"`+metadata+`"}`, nil); err != nil {
		return time.Time{}, err
	}
	select {
	case at := <-rang:
		return at, nil
	case <-ctx.Done():
		if len(rang) > 0 {
			return <-rang, nil
		}
		return time.Time{}, ErrNoRing
	}
}

// Close disconnects the devices after the last Ring. It returns an error if a decline has failed, or an inbox was lost.
func (d *Devices) Close() error {
	d.cancel()
	d.run.wg.Wait()
	for _, c := range d.run.clients {
		c.close()
	}
	if problem := d.run.problem.Load(); problem != nil {
		return fmt.Errorf("%d declines or inboxes failed, first: %w", d.run.failed.Load(), *problem)
	}
	return nil
}

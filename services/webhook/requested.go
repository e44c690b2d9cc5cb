package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"github.com/meridian-sfu/meridian/internal/dialguard"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file has the receivers that requests name for their own events. Those of a project share one queue, so that its limits hold for all of them together, and
// each event carries its receiver. Whoever names one is not the operator, and must not reach the operator's networks through the node.

// requestedURL stands for that queue in the journal and between nodes, and requestedHost in logs and metrics. An older release has no such receiver,
// and takes none of its events.
const (
	requestedURL  = "requested:"
	requestedHost = "(requested)"

	maxURLBytes = 2048
)

var errPrivate = errors.New("the URL leads to an address that is not public: add its network to recording.webhook_networks")

// CheckRequestedBy returns the problem of a receiver that a request names, as far as it shows without a look-up. The address that a name leads to is
// checked at each connection.
func (w *Webhooks) CheckRequestedBy(p mesh.Project, r Receiver) error {
	if len(r.URL) > maxURLBytes {
		return fmt.Errorf("url is longer than %d bytes", maxURLBytes)
	}
	if err := r.Check(); err != nil {
		return err
	}
	if _, secret := w.signer(p, r.Key); secret == "" {
		return fmt.Errorf("signing_key: there is no API key %.80q: name one of the project's, or leave it out", r.Key)
	}
	u, _ := url.Parse(r.URL) // checked above
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.policy().Refuses(u.Hostname()) && !w.configured(p, r.URL) {
		return errPrivate
	}
	return nil
}

// policy says where the receivers that requests name may be.
func (w *Webhooks) policy() dialguard.Policy { return dialguard.Policy{Networks: w.cfg.Networks} }

// AddFor queues an event for one receiver that a request has named, as the index-th of its list. Without a key, that of the project's first receiver
// signs. It never blocks.
func (w *Webhooks) AddFor(to Receiver, index int, e Event) {
	suffix := "-" + strconv.Itoa(index) // receivers do not wait for each other
	e.ID, e.Room = e.ID+suffix, e.Room+mesh.RoomName(suffix)
	w.mu.Lock()
	defer w.mu.Unlock()
	if r := w.receiver(e.Room.Project(), requestedURL); r != nil {
		to.Key = cmp.Or(to.Key, w.receivers[r.project][0].Key)
		w.add(r, e, func(queued *event) { queued.to = to })
	}
}

// requested reports whether a receiver is the queue of those that requests name.
func (r *receiver) requested() bool { return r.URL == requestedURL }

// idle reports whether a receiver has nothing to show: it is the queue of wills, or an empty one of requested receivers.
func (r *receiver) idle() bool { return r.keepsWills() || r.requested() && r.count+r.copied == 0 }

package webhook

import (
	"errors"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file keeps the receivers of each project: those of the configuration for the default one, and those of its settings for any other. Each
// project also has a queue for the receivers that its requests name. So no project gets another's events, or fills another's queue.

func newReceiver(p mesh.Project, to Receiver) *receiver {
	return &receiver{Receiver: to, project: p, host: to.host(), rooms: map[mesh.RoomName]*room{}}
}

// SetReceivers replaces Config.Receivers, and drops the waiting events of those that are gone. An invalid list changes nothing.
func (w *Webhooks) SetReceivers(list []Receiver) error {
	var errs []error
	for i, r := range list {
		if err := r.Check(); err != nil {
			errs = append(errs, fmt.Errorf("webhooks[%d]: %w", i, err))
		}
		if slices.ContainsFunc(list[:i], func(o Receiver) bool { return o.URL == r.URL }) {
			errs = append(errs, fmt.Errorf("webhooks[%d]: the URL is there twice, and would get every event twice", i))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.setReceivers(mesh.DefaultProject, append(slices.Clone(list), Receiver{URL: requestedURL}, Receiver{URL: willsURL}))
	w.wanted.Store(len(list) > 0)
	return nil
}

// setReceivers gives a project some receivers. Those that it has already keep their events. The caller holds mu.
func (w *Webhooks) setReceivers(p mesh.Project, wanted []Receiver) {
	former := w.receivers[p]
	var list []*receiver
	for _, to := range wanted {
		r := w.receiver(p, to.URL)
		if r == nil {
			r = newReceiver(p, to)
		}
		r.Key = to.Key
		list = append(list, r)
	}
	if w.receivers[p] = list; list == nil {
		delete(w.receivers, p)
	}
	for _, r := range former {
		if slices.Contains(list, r) {
			continue
		}
		if r.count > 0 && !r.keepsWills() {
			w.metrics.dropped.WithLabelValues(dropUnknown).Add(float64(r.count))
			w.log.Warn("webhook events dropped: their project no longer has the URL", "project", p.String(), "receiver", r.host, "events", r.count)
		}
		for e := r.eldest(); e != nil; e = r.eldest() {
			w.remove(e)
		}
	}
}

// followProjects applies the settings of all projects but the default one. One that this node cannot open keeps the receivers that it has.
func (w *Webhooks) followProjects(all *project.Set) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range all.All()[1:] {
		if p.Closed {
			w.presumeReceiver(p.ID, requestedURL)
			w.presumeReceiver(p.ID, willsURL)
			continue
		}
		var wanted []Receiver
		if !p.State.Gone() {
			for _, hook := range p.Settings.Webhooks {
				wanted = append(wanted, Receiver(hook))
			}
			wanted = append(wanted, Receiver{URL: requestedURL}, Receiver{URL: willsURL})
		}
		w.setReceivers(p.ID, wanted)
	}
}

// Wanted reports whether a project has a receiver for all its events.
func (w *Webhooks) Wanted(p mesh.Project) bool {
	if p == mesh.DefaultProject {
		return w.wanted.Load()
	}
	return len(w.deps.Projects.Current().Of(p).Settings.Webhooks) > 0
}

// receiver returns a project's receiver with a URL, or nil. The caller holds mu.
func (w *Webhooks) receiver(p mesh.Project, url string) *receiver {
	for _, r := range w.receivers[p] {
		if r.URL == url {
			return r
		}
	}
	return nil
}

// presumeReceiver is receiver, but adds the URL to a project whose settings this node does not know. Its events then wait for the key that signs
// them. The caller holds mu.
func (w *Webhooks) presumeReceiver(id mesh.Project, url string) *receiver {
	r := w.receiver(id, url)
	if r == nil && w.unknownProject(id) {
		r = newReceiver(id, Receiver{URL: url})
		w.receivers[id] = append(w.receivers[id], r)
	}
	return r
}

func (w *Webhooks) unknownProject(id mesh.Project) bool {
	p := w.deps.Projects.Current().Get(id)
	return id != mesh.DefaultProject && (p == nil || p.Closed)
}

// allReceivers returns the receivers of all projects, those of each in their order. The caller holds mu.
func (w *Webhooks) allReceivers() iter.Seq[*receiver] {
	return func(yield func(*receiver) bool) {
		for _, list := range w.receivers {
			for _, r := range list {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// configured reports whether a URL is on the server of a receiver that the operator has given a project, which may have any address. The caller
// holds mu.
func (w *Webhooks) configured(p mesh.Project, address string) bool {
	u, err := url.Parse(address)
	return err == nil && slices.ContainsFunc(w.receivers[p], func(r *receiver) bool {
		known, err := url.Parse(r.URL)
		return err == nil && !r.requested() && known.Scheme == u.Scheme && strings.EqualFold(known.Host, u.Host)
	})
}

// signer returns the API key of a project that signs for a receiver, and its secret. That is empty if the project has no such key.
func (w *Webhooks) signer(p mesh.Project, named string) (key, secret string) {
	if named != "" && token.ProjectOf(named) != p {
		return named, ""
	}
	if p == mesh.DefaultProject {
		return w.deps.Signer(named)
	}
	keys := token.Keys{}
	for _, k := range w.deps.Projects.Current().Of(p).Keys {
		keys[k.ID] = k.Secret
	}
	if named != "" {
		return named, keys[named]
	}
	return keys.SignerFor(p, "")
}

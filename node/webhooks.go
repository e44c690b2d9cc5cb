package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// Webhook is a URL of an application that gets the events of rooms, and the API key whose secret signs them. Without a key it is the alphabetically
// first one at the node's first start, until that is removed.
type Webhook = webhook.Receiver

// maxWebhooks limits the receivers, since each gets every event.
const maxWebhooks = project.MaxWebhooks

// eventNames are the names of events in LiveKit's webhooks.
var eventNames = map[directory.EventType]string{
	directory.RoomStarted:       "room_started",
	directory.RoomFinished:      "room_finished",
	directory.ParticipantJoined: "participant_joined",
	directory.ParticipantLeft:   "participant_left",
	directory.ConnectionAborted: "participant_connection_aborted",
	directory.SourcePublished:   "track_published",
	directory.SourceUnpublished: "track_unpublished",
}

func (n *Node) buildWebhooks(reg prometheus.Registerer) (err error) {
	wc := webhook.DefaultConfig()
	wc.Receivers, wc.Dir = n.cfg.Webhooks, filepath.Join(n.cfg.DataDir, "webhooks")
	wc.Networks = n.cfg.Media.Recording.WebhookNetworks
	n.signer.load()
	n.webhooks, err = webhook.New(wc, webhook.Deps{
		Cluster: n.cluster, Joined: n.cluster.Quorum, Projects: n.projects, Ended: n.webhookBridge.endedSubjects, Execute: n.webhookBridge.executeWill,
		Draining: func(id mesh.NodeID) bool {
			m, listed := n.gossip.Lookup(id)
			return !listed || m.Draining
		},
		Signer: n.signer.keyFor, Own: n.cfg.isClientAddr, Transport: n.cfg.transport(),
	}, n.log, reg)
	n.webhookBridge = webhookBridge{log: n.log, directory: n.directory, webhooks: n.webhooks}
	n.observers.Add(n.webhookBridge.send)
	n.purges.add("webhooks", func(ctx context.Context, p mesh.Project) error {
		_, err := n.webhooks.EraseIn(ctx, p, "") // Its receivers have gone with their events, and this rewrites the file.
		return err
	})
	return err
}

// webhookBridge turns the events of rooms into webhooks.
type webhookBridge struct {
	log       *slog.Logger
	directory *directory.Directory
	webhooks  *webhook.Webhooks
}

// send queues an event for the receivers.
func (wb *webhookBridge) send(e directory.Event) {
	if !wb.webhooks.Wanted(e.Room.Name.Project()) {
		return
	}
	event, err := webhookOf(e)
	var will webhook.Event
	if err == nil {
		will, err = willOf(e)
	}
	switch {
	case err != nil:
		wb.log.Error("webhook event not sent", "room", e.Room.Name, "err", err)
	case will.ID == "":
		wb.webhooks.Add(event)
	default:
		wb.webhooks.Begin(event, will, webhook.Subject{Room: e.Room.ID, Participant: e.Participant.ID, Absences: e.Absences})
	}
}

func webhookOf(e directory.Event) (webhook.Event, error) {
	out := api.RoomEvent{Name: eventNames[e.Type], Time: e.Time, Absences: e.Absences, Room: api.RoomInfo{Room: e.Room, Participants: e.Participants, Publishers: e.Publishers}}
	if p := &e.Participant; p.ID != "" {
		p.Node = cmp.Or(p.FirstNode, p.Node) // The node is part of the event's ID, which a move must not change.
		out.Participant = p
	}
	if e.Source.ID != "" {
		out.Source = &e.Source
	}
	id, body, err := out.Webhook()
	return webhook.Event{ID: id, Name: out.Name, Room: e.Room.Name, Regions: e.Room.Regions, Epoch: e.Room.Epoch, Body: body}, err
}

// willOf returns the event that ends what another begins, or a zero one. It lacks long metadata, because it is stored for each participant.
func willOf(e directory.Event) (webhook.Event, error) {
	const maxBytes = 4 << 10
	p := &e.Participant
	switch e.Type {
	case directory.RoomStarted:
		e.Type = directory.RoomFinished
	case directory.ParticipantJoined:
		e.Type, p.State, p.DisconnectReason, p.Sources = directory.ParticipantLeft, mesh.StateDisconnected, directory.ReasonConnectionTimeout, nil
	default:
		return webhook.Event{}, nil
	}
	e.Participants, e.Publishers = 0, 0
	if will, err := webhookOf(e); len(will.Body) <= maxBytes {
		return will, err
	}
	e.Room.Metadata, p.Metadata, p.Attributes = "", "", nil
	return webhookOf(e)
}

// endedSubjects is webhook.Deps.Ended. What the directory cannot tell now is asked again later.
func (wb *webhookBridge) endedSubjects(ctx context.Context, room mesh.RoomName, subjects []webhook.Subject) map[webhook.Subject]bool {
	byRoom, ended := map[mesh.RoomID][]webhook.Subject{}, map[webhook.Subject]bool{}
	for _, s := range subjects {
		byRoom[s.Room] = append(byRoom[s.Room], s)
	}
	for id, subjects := range byRoom {
		var present map[mesh.ParticipantID]bool
		open, err := wb.directory.IsOpen(ctx, room, id)
		if open && slices.ContainsFunc(subjects, func(s webhook.Subject) bool { return s.Participant != "" }) {
			present, err = wb.directory.Attendance(ctx, room, id)
		}
		for _, s := range subjects {
			if err == nil && (!open || s.Participant != "" && !present[s.Participant]) {
				ended[s] = true
			}
		}
	}
	return ended
}

// executeWill is webhook.Deps.Execute. It gives the event the present time.
func (wb *webhookBridge) executeWill(ctx context.Context, room mesh.RoomName, of webhook.Subject, body []byte) ([]byte, error) {
	if of.Participant != "" {
		wb.directory.NoteAbsent(ctx, room, of.Room, of.Participant, of.Absences)
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil || fields == nil {
		return nil, errors.New("node: the webhook event is not a JSON object")
	}
	fields["createdAt"] = fmt.Appendf(nil, `"%d"`, time.Now().Unix())
	return json.Marshal(fields)
}

func (c *Config) validateWebhooks() error {
	var errs []error
	if len(c.Webhooks) > maxWebhooks {
		errs = append(errs, fmt.Errorf("webhooks: at most %d are possible: let one receiver pass the events on", maxWebhooks))
	}
	for i, r := range c.Webhooks {
		if err := r.Check(); err != nil {
			errs = append(errs, fmt.Errorf("webhooks[%d].url: %w", i, err))
		}
		if slices.ContainsFunc(c.Webhooks[:i], func(o Webhook) bool { return o.URL == r.URL }) {
			errs = append(errs, fmt.Errorf("webhooks[%d].url: is there twice, and would get every event twice", i))
		}
		if _, known := c.Keys[r.Key]; r.Key != "" && !known {
			errs = append(errs, fmt.Errorf("webhooks[%d].key: there is no API key %q", i, r.Key))
		}
	}
	return errors.Join(errs...)
}

// WebhookWarnings returns a text for each receiver that is this node itself, as far as its URL shows. Such a receiver gets no events.
func (c *Config) WebhookWarnings() (list []string) {
	filled := c.withURLs()
	own, _ := url.Parse(filled.HTTP.clientURL())
	for i, r := range c.Webhooks {
		u, err := url.Parse(r.URL)
		if err != nil {
			continue
		}
		port := u.Port()
		if port == "" {
			port = map[string]string{"http": "80", "https": "443"}[u.Scheme]
		}
		host := u.Hostname()
		if host == "localhost" {
			host = "127.0.0.1"
		}
		at, err := netip.ParseAddrPort(net.JoinHostPort(host, port))
		if err == nil && c.isClientAddr(at) || own != nil && own.Hostname() == host && (own.Port() == u.Port() || own.Port() == port) {
			list = append(list, fmt.Sprintf("webhooks[%d].url: %s is this node itself, which takes no events: set the URL of your application", i, u.Host))
		}
	}
	return list
}

// isClientAddr reports whether this node serves clients at a TCP address.
func (c *Config) isClientAddr(to netip.AddrPort) bool {
	at, ip := c.HTTP.Listen, to.Addr().Unmap()
	if to.Port() != at.Port() {
		return false
	}
	if !at.Addr().IsUnspecified() {
		return ip == at.Addr().Unmap()
	}
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	for _, public := range c.Media.Addresses {
		if ip == public.Unmap() {
			return true
		}
	}
	own, _ := net.InterfaceAddrs()
	for _, a := range own {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().Unmap() == ip {
			return true
		}
	}
	return false
}

// misdirected refuses a webhook that arrives at a node, through a proxy or because a node is its receiver. The page's file server would answer 200.
func misdirected(w http.ResponseWriter, r *http.Request) bool {
	if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); r.Method != http.MethodPost || kind != webhook.ContentType {
		return false
	}
	httpapi.TextLine.Write(w, httpapi.New(http.StatusMisdirectedRequest, "this is a node of the mesh, not a receiver of webhooks", ""))
	return true
}

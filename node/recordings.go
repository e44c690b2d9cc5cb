package node

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/participant"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

const (
	// configuredWithin is how long a join tries to start the recordings that its token asks for.
	configuredWithin = 15 * time.Second
	// webhookLinkTTL is how long a link in a webhook event is valid. The event may wait three days for its receiver.
	webhookLinkTTL = 7 * 24 * time.Hour
)

// RecordingsFolder returns the storage of a node for which none is configured.
func (c *Config) RecordingsFolder() string { return filepath.Join(c.DataDir, "recordings") }

func (n *Node) buildRecordings(reg prometheus.Registerer) (err error) {
	n.recordingBridge = recordingBridge{log: n.log, audit: n.audit, keys: &n.keys, gossip: n.gossip, webhooks: n.webhooks}
	rooms := recordedRooms{directory: n.directory, ownership: n.ownership, calls: &n.callBridge, entrance: &n.admitter}
	n.recordings, err = recording.New(n.cfg.Media.Recording, recording.Deps{
		Cluster: n.cluster, Rooms: rooms, Folder: n.cfg.RecordingsFolder(), Dir: filepath.Join(n.cfg.DataDir, "recorder"),
		Projects: n.projects, Pin: n.pins.pinOf, Admit: n.quotas.admitRecording, Announce: n.recordingBridge.announce, Audit: n.audit.Add,
		CheckWebhook: func(p mesh.Project, w recording.Webhook) error {
			return n.webhooks.CheckRequestedBy(p, webhook.Receiver{URL: w.URL, Key: w.Key})
		},
	}, n.log, reg)
	n.recordingBridge.recordings, n.quotas.recordings = n.recordings, n.recordings
	n.purges.add("recordings", n.recordings.DeleteProject)
	return err
}

// recordingBridge starts the recordings that tokens ask for, and sends the webhooks of all recordings.
type recordingBridge struct {
	log        *slog.Logger
	audit      *audit.Log
	keys       *keyRing
	gossip     *gossip.Gossip
	recordings *recording.Service
	webhooks   *webhook.Webhooks
}

// announce queues a webhook. A recording's events have a queue of their own, because they do not come from the room's owner.
func (rb *recordingBridge) announce(r recording.Recording) {
	in := r.Request.Room.Project()
	if rb.recordings.In(in).NeedsLinks() {
		key, secret := rb.keys.current().SignerFor(in, "")
		recorder, _ := rb.gossip.Lookup(r.Node)
		r = api.WithLinks(r, recorder.ClientURL, key, secret, time.Now().Add(webhookLinkTTL))
	}
	id, name, body, err := api.RecordingWebhook(&r)
	if err != nil {
		rb.log.Error("webhook event not sent", "recording", r.ID, "err", err)
		return
	}
	e := webhook.Event{ID: id, Name: name, Room: in.Room(r.ID), Regions: r.Regions, Epoch: uint64(r.Leg), Body: body} // #nosec G115 -- positive
	rb.webhooks.Add(e)
	for i, w := range r.Request.Webhooks {
		if slices.Contains(w.Events, name) {
			rb.webhooks.AddFor(webhook.Receiver{URL: w.URL, Key: w.Key}, i, e)
		}
	}
}

// configured returns the recordings that a token asks for if its join opens the room.
func (rb *recordingBridge) configured(req *signal.JoinRequest) ([]recording.Request, error) {
	if !bytes.Contains(req.Claims.RoomConfig, []byte(`"egress"`)) {
		return nil, nil
	}
	all, err := api.RoomRecordings(req.Room, req.Claims.RoomConfig)
	for i := range all {
		err = cmp.Or(err, rb.recordings.CanServe(&all[i]), rb.recordings.CanKeepInside(req.RoomConfig.Regions))
	}
	if err != nil {
		return nil, &signal.RefusedError{Status: http.StatusBadRequest, Text: "the token's roomConfig: " + err.Error()}
	}
	return all, nil
}

// startConfigured starts, in the background, the recordings of a token whose join has opened the room.
func (rb *recordingBridge) startConfigured(ctx context.Context, req *signal.JoinRequest, requests []recording.Request) {
	rb.audit.Add(audit.Entry{
		Project: req.Room.Project(), Actor: "key:" + req.Claims.APIKey, Identity: string(req.Identity), Action: audit.RecordingStart,
		Object: audit.Room(req.Room.Local()), Change: "roomConfig", Outcome: audit.OK,
	})
	room := req.Room
	go func() { // ends by its timeout
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), configuredWithin)
		defer cancel()
		for _, q := range requests {
			_, err := rb.recordings.StartAutomatic(ctx, q)
			for (errors.Is(err, recording.ErrNotFound) || errors.Is(err, recording.ErrUnavailable)) && ctx.Err() == nil { // the room has no owner yet
				wait.For(ctx, time.Second/10)
				_, err = rb.recordings.StartAutomatic(ctx, q)
			}
			if err != nil && !errors.Is(err, recording.ErrExists) {
				rb.log.Error("the recording in a token's roomConfig did not start", "room", room, "err", err)
			}
		}
	}()
}

var _ api.Recorder = (*roomsAPI)(nil)

// Recordings implements api.Recorder.
func (ra *roomsAPI) Recordings() api.Recordings { return ra.RecordingsOf(mesh.DefaultProject) }

// RecordingsOf returns the recordings of a project, for package api.
func (ra *roomsAPI) RecordingsOf(p mesh.Project) api.Recordings { return ra.recordings.In(p) }

// ClientURL implements api.Recorder.
func (ra *roomsAPI) ClientURL(id mesh.NodeID) string {
	info, _ := ra.gossip.Lookup(id)
	return info.ClientURL
}

// recordedRooms adapts the directory and the rooms of this node to package recording.
type recordedRooms struct {
	directory *directory.Directory
	ownership *raft.Ownership
	calls     *callBridge
	entrance  participant.Rooms
}

// Find implements recording.Rooms.
func (r recordedRooms) Find(ctx context.Context, room mesh.RoomName) (mesh.RoomID, []mesh.Participant, error) {
	people, err := r.directory.Participants(ctx, room)
	if errors.Is(err, directory.ErrNoRoom) {
		err = recording.ErrNotFound
	}
	entry, _ := r.ownership.Lookup(room)
	return entry.ID, people, err
}

// Join implements recording.Rooms.
func (r recordedRooms) Join(ctx context.Context, room mesh.RoomName, as mesh.Identity, policy mesh.ConsentPolicy) (recording.Recorder, error) {
	rec, req := participant.NewRecorder(room, as, policy)
	seat, err := r.entrance.Enter(ctx, req, rec)
	if err != nil {
		return nil, err
	}
	r.calls.recorderChanged(room)
	return roomRecorder{seat.(participant.Member), rec.SceneChanged, r.calls, room, r.calls.hasKeys(ctx, room)}, nil
}

type roomRecorder struct {
	member  participant.Member
	changed <-chan struct{}
	calls   *callBridge
	room    mesh.RoomName
	// keyed is set in a call whose devices make its keys. Nobody could decrypt what they send until they have turned that off.
	keyed bool
}

// Changed implements recording.Recorder.
func (r roomRecorder) Changed() <-chan struct{} { return r.changed }

// Leave implements recording.Recorder.
func (r roomRecorder) Leave() {
	r.member.Leave()
	r.calls.recorderChanged(r.room)
}

// Look implements recording.Recorder.
func (r roomRecorder) Look(want func(*mesh.Participant, *mesh.Source) bool) recording.Scene {
	return recording.Scene(r.member.Look(func(p *mesh.Participant, s *mesh.Source) bool {
		return (!r.keyed || s.Encryption == mesh.EncryptionNone) && want(p, s)
	}))
}

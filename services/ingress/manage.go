package ingress

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/input"
)

// This file has the four methods of LiveKit's API. Their errors are *httpapi.Error with a code of Twirp.

const (
	// maxBytes limits the ingresses of a mesh. Their quota in the store is higher, so that each can be disabled.
	maxBytes = 6 << 20
	// Other projects than the default one have at most so many ingresses, and bytes of the store. Pulls that are over do not count.
	maxPerProject      = 1000
	maxBytesPerProject = 512 << 10
	// pageSize is above what such a project can have, because LiveKit's SDKs ask only for the first page.
	pageSize = 2000
)

// Create stores a new ingress of a project. A URL is pulled at once.
func (s *Service) Create(ctx context.Context, in mesh.Project, q *livekit.CreateIngressRequest) (*livekit.IngressInfo, error) {
	info := &livekit.IngressInfo{
		IngressId: mesh.NewID("IN_"), Name: q.GetName(), InputType: q.GetInputType(), Audio: q.GetAudio(), Video: q.GetVideo(), Enabled: q.Enabled,
		RoomName: q.GetRoomName(), ParticipantIdentity: q.GetParticipantIdentity(), ParticipantName: q.GetParticipantName(),
		ParticipantMetadata: q.GetParticipantMetadata(),
	}
	setTranscoding(info, q.EnableTranscoding, q.GetBypassTranscoding()) //nolint:staticcheck // Older SDKs set it.
	switch q.GetInputType() {
	case livekit.IngressInput_RTMP_INPUT, livekit.IngressInput_WHIP_INPUT:
		info.StreamKey, info.Reusable = rand.Text(), true
	case livekit.IngressInput_URL_INPUT:
		if info.Url = q.GetUrl(); info.GetUrl() == "" {
			return nil, invalid("invalid ingress: missing URL parameter")
		}
	default:
		return nil, invalid("invalid ingress type")
	}
	if err := cmp.Or(validate(in, info), s.awaitCurrent(ctx)); err != nil {
		return nil, err
	}
	if err := s.checkInput(ctx, in, info); err != nil {
		return nil, err
	}
	e, err := s.add(ctx, in, info)
	if err != nil {
		return nil, err
	}
	if e.isPull() && slices.Contains(s.pullers(e), s.self) {
		s.startPull(e)
	}
	return s.describe(e), nil
}

// Update changes the fields that a request sets. An encoder is disconnected if they concern it.
func (s *Service) Update(ctx context.Context, in mesh.Project, q *livekit.UpdateIngressRequest) (*livekit.IngressInfo, error) {
	s.mu.Lock()
	before := s.states.Get(q.GetIngressId())
	s.mu.Unlock()
	var updated *entry
	err := s.replace(ctx, in, q.GetIngressId(), func(e *entry) (_ *entry, err error) {
		if e.info == nil {
			return nil, errOtherKey
		} else if !e.info.GetReusable() {
			return nil, errNotReusable
		}
		info := withUpdate(e.info, q)
		if err := validate(in, info); err != nil {
			return nil, err
		}
		if updated, err = s.store.keys.seal(*e, info); err != nil || updated.size() <= e.size()+mesh.MaxNameLength {
			return updated, err
		}
		return updated, s.checkQuota(updated)
	})
	if err != nil {
		return nil, err
	}
	s.clearError(updated, before)
	return s.describe(updated), nil
}

// List returns a page of a project's ingresses, in the order of their IDs.
func (s *Service) List(ctx context.Context, in mesh.Project, q *livekit.ListIngressRequest) (*livekit.ListIngressResponse, error) {
	if err := s.awaitCurrent(ctx); err != nil {
		return nil, err
	}
	var found []*entry
	if id := q.GetIngressId(); id == "" {
		found = slices.DeleteFunc(s.store.all(), func(e *entry) bool {
			return e.Project != in || e.ID <= q.GetPageToken().GetToken() || q.GetRoomName() != "" && q.GetRoomName() != e.info.GetRoomName()
		})
	} else if found = []*entry{s.store.get(id)}; found[0] == nil || found[0].Project != in {
		return nil, errNotFound
	}
	slices.SortFunc(found, func(a, b *entry) int { return cmp.Compare(a.ID, b.ID) })
	out := new(livekit.ListIngressResponse)
	if len(found) > pageSize {
		found, out.NextPageToken = found[:pageSize], &livekit.TokenPagination{Token: found[pageSize-1].ID}
	}
	for _, e := range found {
		out.Items = append(out.Items, s.describe(e))
	}
	return out, nil
}

// Delete removes an ingress, and ends its stream.
func (s *Service) Delete(ctx context.Context, in mesh.Project, q *livekit.DeleteIngressRequest) (*livekit.IngressInfo, error) {
	var deleted *entry
	if err := s.replace(ctx, in, q.GetIngressId(), func(e *entry) (*entry, error) { deleted = e; return remove(e) }); err != nil {
		return nil, err
	}
	info := s.describe(deleted)
	info.State.Status = livekit.IngressState_ENDPOINT_INACTIVE
	return info, nil
}

// KeepOut disables the stream keys that lead into a room under an identity, since an encoder reconnects by itself.
// It needs a quorum only if there is one.
func (s *Service) KeepOut(ctx context.Context, room mesh.RoomName, id mesh.Identity) error {
	leadsThere := func(e *entry) bool {
		return e.info.GetReusable() && e.enabled() && e.room() == room && e.info.GetParticipantIdentity() == string(id)
	}
	return s.store.rewrite(ctx, leadsThere, func(e *entry) (*entry, error) {
		info := proto.CloneOf(e.info)
		info.Enabled = new(false)
		return s.store.keys.seal(*e, info)
	})
}

// DeleteProject removes the ingresses of a project that is gone.
func (s *Service) DeleteProject(ctx context.Context, in mesh.Project) error {
	if s.store.refresh(); !s.store.current() && s.store.hasCopy() {
		return errBehind
	}
	return s.store.rewrite(ctx, func(e *entry) bool { return e.Project == in }, remove)
}

// Reseal encrypts a project's ingresses with the present key.
func (s *Service) Reseal(ctx context.Context, in mesh.Project) error {
	keys := s.store.keys
	stale := func(e *entry) bool { return e.Project == in && e.info != nil && e.Key != keys[0].ID }
	return s.store.rewrite(ctx, stale, func(e *entry) (*entry, error) { return keys.seal(*e, e.info) })
}

// replace is store.replace for a project, to which the ingresses of others do not exist.
func (s *Service) replace(ctx context.Context, in mesh.Project, id string, edit func(*entry) (*entry, error)) error {
	return s.store.replace(ctx, id, func(e *entry) (*entry, error) {
		if e.Project != in {
			return nil, errNotFound
		}
		return edit(e)
	})
}

// checkInput refuses an ingress that could never get a stream.
func (s *Service) checkInput(ctx context.Context, in mesh.Project, info *livekit.IngressInfo) error {
	switch info.GetInputType() {
	case livekit.IngressInput_URL_INPUT:
		if err := input.CheckURL(ctx, info.GetUrl(), s.reach(in)); err != nil {
			return invalid("invalid ingress: %v", withAdvice(err))
		}
	case livekit.IngressInput_RTMP_INPUT:
		if s.listeners.url("") == "" {
			return precondition("this node takes neither RTMP nor SRT: set ingress.rtmp, ingress.rtmps or ingress.srt on all nodes, or use WHIP")
		}
	}
	return nil
}

// add stores a new ingress.
func (s *Service) add(ctx context.Context, in mesh.Project, info *livekit.IngressInfo) (*entry, error) {
	for attempt := 1; ; attempt++ {
		e, err := s.store.keys.seal(entry{ID: info.GetIngressId(), Project: in}, info)
		if err != nil {
			return nil, err
		}
		if err := s.checkQuota(e); err != nil {
			return nil, err
		}
		err = s.store.change(ctx, []string{e.ID}, func(stored *entry) (*entry, error) { return cmp.Or(stored, e), nil })
		if !errors.Is(err, errStoreFull) || s.store.records.Upgraded() || attempt == idAttempts {
			return e, err
		}
		info.IngressId = mesh.NewID("IN_")
	}
}

// checkQuota refuses a new or grown entry beyond the mesh's limit, or its project's share of that.
func (s *Service) checkQuota(e *entry) error {
	if !s.store.hasRoom(e) {
		return errStoreFull
	}
	if e.Project == mesh.DefaultProject {
		return nil
	}
	count, bytes := 1, e.size()
	for _, other := range s.store.all() {
		if other.Project == e.Project && other.ID != e.ID && other.Ended == 0 {
			count, bytes = count+1, bytes+other.size()
		}
	}
	if count > maxPerProject || bytes > maxBytesPerProject {
		return exhausted("a project has at most %d ingresses, with %d KiB together: delete some", maxPerProject, maxBytesPerProject>>10)
	}
	return nil
}

// withUpdate returns a copy of an ingress with the fields that a request sets.
func withUpdate(before *livekit.IngressInfo, q *livekit.UpdateIngressRequest) *livekit.IngressInfo {
	info := proto.CloneOf(before)
	info.Name, info.RoomName = cmp.Or(q.GetName(), info.GetName()), cmp.Or(q.GetRoomName(), info.GetRoomName())
	info.ParticipantIdentity = cmp.Or(q.GetParticipantIdentity(), info.GetParticipantIdentity())
	info.ParticipantName = cmp.Or(q.GetParticipantName(), info.GetParticipantName())
	info.ParticipantMetadata = cmp.Or(q.GetParticipantMetadata(), info.GetParticipantMetadata())
	info.Audio, info.Video, info.Enabled = cmp.Or(q.GetAudio(), info.GetAudio()), cmp.Or(q.GetVideo(), info.GetVideo()), cmp.Or(q.Enabled, info.Enabled)
	enable := q.EnableTranscoding
	if bypass := q.BypassTranscoding; enable == nil && bypass != nil { //nolint:staticcheck // Older SDKs set it.
		enable = new(!*bypass)
	}
	setTranscoding(info, cmp.Or(enable, info.EnableTranscoding), false)
	return info
}

// sameTerms reports whether an encoder would notice no difference between two versions of an ingress.
func sameTerms(a, b *livekit.IngressInfo) bool {
	a = proto.CloneOf(a)
	a.Name, a.Enabled = b.GetName(), b.Enabled
	return proto.Equal(a, b)
}

// describe returns an ingress as the API shows it.
func (s *Service) describe(e *entry) *livekit.IngressInfo {
	if e.info == nil {
		return &livekit.IngressInfo{IngressId: e.ID, State: &livekit.IngressState{Status: livekit.IngressState_ENDPOINT_ERROR, Error: describe(errOtherKey)}}
	}
	info := proto.CloneOf(e.info)
	if !e.isPull() {
		info.Url = s.pushURL(e)
	}
	if info.State == nil {
		info.State = s.shownState(e)
	}
	return info
}

// pushURL returns where an encoder sends to. It is not stored, so it follows the configuration and the room's pin.
func (s *Service) pushURL(e *entry) string {
	pin := s.deps.Room(e.room()).Pin
	base := s.deps.BaseURL(pin)
	if e.info.GetInputType() == livekit.IngressInput_WHIP_INPUT {
		return base.JoinPath("whip", "v1").String()
	}
	if pin == "" && s.cfg.Host != "" {
		return s.listeners.url(s.cfg.Host)
	}
	return s.listeners.url(base.Hostname())
}

func urlAt(scheme, host string, port uint16, path string) string {
	return (&url.URL{Scheme: scheme, Host: net.JoinHostPort(host, strconv.Itoa(int(port))), Path: path}).String()
}

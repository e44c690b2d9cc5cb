package directory

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/directory/roster"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// This file keeps the profiles (name, metadata, attributes) of participants who may rejoin. A client may rejoin with its first access token,
// which does not contain later changes. So every node keeps the profiles of the records it drops, and each edge sends them to a new owner with
// its first report:
//
//	record dropped ──▶ profile kept by the owner and by each edge
//	join at a node that does not know the profile ── Recall ──▶ owner

// Limits of the kept profiles.
const (
	profileLifetime       = 6 * time.Hour   // the usual validity of the token with which a client returns
	leaverProfileLifetime = 2 * time.Minute // for participants who left on purpose: clients also send a leave message before they reconnect
	maxProfiles           = 256             // participants per room; the one that expires first is dropped first
	maxProfileBytes       = 16 << 20        // bytes per room
	maxReportedProfiles   = 1 << 20         // bytes of them in a report, which is one frame
)

// reasonClientInitiated is LiveKit's DisconnectReason for participants who left on purpose.
const reasonClientInitiated = 1

// pastProfile is the profile of a participant who left, and when to drop it.
type pastProfile struct {
	p     mesh.Participant
	until time.Time
}

func newPastProfile(p mesh.Participant, now time.Time) pastProfile {
	m := pastProfile{profileOf(p), now.Add(profileLifetime)}
	if p.DisconnectReason == reasonClientInitiated {
		m.until = now.Add(leaverProfileLifetime)
	}
	return m
}

func (m *pastProfile) bytes() int {
	n := len(m.p.Name) + len(m.p.Metadata)
	for k, v := range m.p.Attributes {
		n += len(k) + len(v) + 8 // with the tags and lengths in a frame
	}
	return n
}

// Remembered returns the last profile of a participant whose token has this profile hash, if it is known to this node and differs from the
// token's. The owner has the profiles of all participants.
func (h *Handle) Remembered(who mesh.Identity, profile uint64) (p mesh.Participant, ok bool) {
	r := h.room
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rememberedLocked(who, profile)
}

// recallTimeout limits Recall. It leaves time for a change of the owner.
const recallTimeout = 5 * time.Second

// Recall is Remembered, but also sends a request to the owner if that is another node. It takes at most recallTimeout.
func (h *Handle) Recall(ctx context.Context, who mesh.Identity, profile uint64) (p mesh.Participant, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, recallTimeout)
	defer cancel()
	d, name := h.room.d, h.room.name
	req := &pb.Request{Ask: &pb.Request_Recall{Recall: &pb.Recall{Identity: string(who), Profile: profile}}}
	for ctx.Err() == nil {
		if p, ok = h.Remembered(who, profile); ok {
			return p, true
		}
		o, owned := d.deps.Owners.Lookup(name)
		if owned && o.Node == d.self {
			return p, false
		}
		if owned {
			if a, err := d.callPeer(ctx, o.Node, name, req, answerTimeout); err == nil && a.status == pb.Status_STATUS_OK {
				if len(a.participants) == 0 {
					return p, false
				}
				return a.participants[0], true
			}
		}
		wait.For(ctx, retryInterval)
	}
	return p, false
}

// rememberedLocked searches the participants who are in the room, about to leave, or gone. If the participant returns with a different token,
// its old profile is dropped, because the new token is up to date.
func (r *room) rememberedLocked(who mesh.Identity, profile uint64) (latest mesh.Participant, ok bool) {
	latest, ok = r.roster.Latest(who, profile)
	if past, known := r.pastProfiles.get(who, profile, time.Now()); known && (!ok || roster.ByJoin(latest, past) < 0) {
		latest, ok = past, true
	}
	return profileOf(latest.Clone()), ok
}

// remember keeps the profile of a participant who leaves, if it differs from the one in the token.
func (r *room) remember(p mesh.Participant, reason int32) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if reason == ReasonRemoved || reason == ReasonRoomDeleted {
		delete(r.pastProfiles, p.Identity)
		return
	}
	if p.Profile == 0 {
		return
	}
	p.DisconnectReason = reason
	r.pastProfiles.keep(newPastProfile(p, now), now)
}

// profileOf returns the parts of a record that are kept.
func profileOf(p mesh.Participant) mesh.Participant {
	return mesh.Participant{
		ID: p.ID, Identity: p.Identity, Node: p.Node, JoinedAt: p.JoinedAt, DisconnectReason: p.DisconnectReason,
		Name: p.Name, Metadata: p.Metadata, Attributes: p.Attributes, Profile: p.Profile,
	}
}

// pastProfiles contains the profiles of participants who left a room.
type pastProfiles map[mesh.Identity]pastProfile

// get returns a profile that was based on a token with this profile hash. A profile of another token is dropped.
func (r pastProfiles) get(who mesh.Identity, profile uint64, now time.Time) (mesh.Participant, bool) {
	m, known := r[who]
	if known && (m.p.Profile != profile || now.After(m.until)) {
		delete(r, who)
		known = false
	}
	return m.p, known && profile != 0
}

// keep adds a profile unless there is a later one, and drops those that are too old or too many.
func (r pastProfiles) keep(m pastProfile, now time.Time) {
	if old, known := r[m.p.Identity]; known && roster.ByJoin(m.p, old.p) < 0 {
		return
	}
	r[m.p.Identity] = m
	maps.DeleteFunc(r, func(_ mesh.Identity, m pastProfile) bool { return now.After(m.until) })
	size := 0
	for _, m := range r {
		size += m.bytes()
	}
	for len(r) > maxProfiles || size > maxProfileBytes {
		first := slices.MinFunc(slices.Collect(maps.Values(r)), func(a, b pastProfile) int {
			return cmp.Or(a.until.Compare(b.until), cmp.Compare(a.p.ID, b.p.ID))
		})
		size -= first.bytes()
		delete(r, first.p.Identity)
	}
}

// toWire returns the profiles for a report to the owner: as many as fit, and first those that are kept longest.
func (r pastProfiles) toWire(now time.Time) (out []*pb.Participant) {
	left := maxReportedProfiles
	for _, m := range slices.SortedFunc(maps.Values(r), func(a, b pastProfile) int { return b.until.Compare(a.until) }) {
		if n := m.bytes(); now.Before(m.until) && n <= left {
			out, left = append(out, wire.EncodeParticipant(m.p)), left-n
		}
	}
	return out
}

// merge adds the profiles that an edge has kept.
func (r pastProfiles) merge(list []*pb.Participant, now time.Time) {
	for _, w := range list {
		p := wire.DecodeParticipant(w)
		if _, known := r[p.Identity]; !known && p.Profile != 0 {
			r.keep(newPastProfile(p, now), now)
		}
	}
}

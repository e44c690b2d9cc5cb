package admission

import (
	"context"
	"slices"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/localroom"
	"github.com/meridian-sfu/meridian/tenant/quota"
)

// UsageDeps has what NewUsage builds on.
type UsageDeps struct {
	Directory  *directory.Directory
	Rooms      *localroom.Registry
	SFU        *sfu.SFU
	Recordings *recording.Service
}

// Usage tells package quota what the projects use on this node, and applies its bitrate ceilings.
type Usage struct {
	deps UsageDeps
}

// NewUsage creates the adapter.
func NewUsage(deps UsageDeps) *Usage {
	return &Usage{deps: deps}
}

var _ quota.Usage = (*Usage)(nil)

// Present implements quota.Usage.
func (u *Usage) Present(ctx context.Context, p quota.Place) bool {
	if !u.deps.Directory.Knows(p.Room) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, holderTimeout)
	defer cancel()
	people, err := u.deps.Directory.Participants(ctx, p.Room)
	isIt := func(other mesh.Participant) bool { return other.Identity == mesh.Identity(p.Name) }
	return err == nil && slices.ContainsFunc(people, isIt)
}

// Recordings implements quota.Usage.
func (u *Usage) Recordings() (places []quota.Place) {
	for id, room := range u.deps.Recordings.Running() {
		places = append(places, quota.Place{Kind: quota.Recording, Room: room, Name: id})
	}
	return places
}

// Bytes implements quota.Usage.
func (u *Usage) Bytes() map[mesh.Project]quota.Bytes {
	bytes := map[mesh.Project]quota.Bytes{}
	for id, t := range u.deps.Rooms.Tally() {
		bytes[id] = quota.Bytes{In: t.BytesIn, Out: t.BytesOut}
	}
	for id, sent := range u.deps.Recordings.Sent() {
		bytes[id] = quota.Bytes{In: bytes[id].In, Out: bytes[id].Out + sent.HLS}
	}
	return bytes
}

// Subscribers implements quota.Usage.
func (u *Usage) Subscribers(f func(id mesh.Project, used, wish int64) (ceiling int64)) {
	u.deps.SFU.SetCeilings(f)
	u.deps.Recordings.SetCeilings(f)
}

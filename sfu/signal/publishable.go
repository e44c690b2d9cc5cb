package signal

import (
	"slices"
	"strings"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// publishable narrows the permission that a client sees in its own record to the source types that have an enabled codec. livekit-client
// ignores the refusal of an AddTrackRequest and times out, but it checks its permission first. The stored record and the tokens keep the grant.
type publishable struct {
	identity mesh.Identity
	types    []mesh.SourceType // nil if audio and video both have a codec
}

func newPublishable(who mesh.Identity, codecs []*livekit.Codec) publishable {
	has := func(prefix string) bool {
		return slices.ContainsFunc(codecs, func(c *livekit.Codec) bool { return strings.HasPrefix(c.GetMime(), prefix) })
	}
	switch audio, video := has("audio/"), has("video/"); {
	case audio && video:
		return publishable{}
	case audio:
		return publishable{who, []mesh.SourceType{mesh.SourceUnknown, mesh.SourceMicrophone, mesh.SourceScreenShareAudio}}
	case video:
		return publishable{who, []mesh.SourceType{mesh.SourceUnknown, mesh.SourceCamera, mesh.SourceScreenShare}}
	}
	return publishable{who, []mesh.SourceType{}}
}

// narrow returns records as the client gets them. It does not modify ps.
func (p publishable) narrow(ps ...mesh.Participant) []mesh.Participant {
	if p.types == nil {
		return ps
	}
	ps = slices.Clone(ps)
	for i := range ps {
		if own := &ps[i].Permission; ps[i].Identity == p.identity && own.CanPublish {
			types := slices.DeleteFunc(slices.Clone(p.types), func(t mesh.SourceType) bool { return !own.MayPublish(t) })
			own.CanPublish, own.CanPublishSources = len(types) > 0, types
		}
	}
	return ps
}

// narrows reports whether narrow would change the records of an update.
func (p publishable) narrows(update *Broadcast) bool {
	if p.types == nil {
		return false
	}
	update.indexOnce.Do(func() {
		update.canPublish = map[mesh.Identity]bool{}
		for i := range update.records {
			if r := &update.records[i]; r.Permission.CanPublish {
				update.canPublish[r.Identity] = true
			}
		}
	})
	return update.canPublish[p.identity]
}

package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/description"
	"github.com/meridian-sfu/meridian/sfu/directory"
	"github.com/meridian-sfu/meridian/sfu/signal"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file applies the operator's rules for rooms: who may open one, and which codecs may be published in it.

const (
	// roomLookupTimeout is how long a join waits to learn from another node whether its room is open. Then the ownership table decides.
	roomLookupTimeout = 2 * time.Second
	// maxPlayoutDelay is the most that the RTP header extension for it can express.
	maxPlayoutDelay = 40950 * time.Millisecond
)

// refuseUnmade refuses a join that would open its room, if rooms are not created automatically. The exceptions are a token with the grant
// roomCreate, as with LiveKit's server, and the token of a call, whose room the calls API has named. It marks any other join, since the room may
// end before the client is in it.
func (ap *accessPolicy) refuseUnmade(ctx context.Context, req *signal.JoinRequest) error {
	if !ap.cfg.Rooms.NoAutoCreate || req.Claims.Grant.RoomCreate {
		return nil
	}
	if ap.calls.IsUser(req.Claims) {
		return nil
	}
	room, open := openRoom(ctx, ap.directory, req.Room)
	if !open {
		return signal.ErrNoSuchRoom
	}
	req.RoomMustExist = room.ID != "" // a room that has no owner yet is in no ownership table
	return nil
}

// openRoom returns a room that is open on any node, even if that node created it a moment ago.
func openRoom(ctx context.Context, dir *directory.Directory, name mesh.RoomName) (mesh.Room, bool) {
	ctx, cancel := context.WithTimeout(ctx, roomLookupTimeout)
	defer cancel()
	if found := dir.Figures(ctx, []mesh.RoomName{name}); len(found) > 0 {
		return found[0].Room, true
	}
	return mesh.Room{}, false
}

// codecPolicy combines the node's enabled codecs with those of a project.
type codecPolicy struct {
	cfg      *Config
	projects *project.Table
}

// enabled returns the codecs that a project's clients may publish on this node, as a description.Enabled.
func (cp *codecPolicy) enabled(id mesh.Project) []string {
	return description.Enabled(cp.cfg.Media.Codecs).Narrow(cp.projects.Current().Of(id).Settings.Codecs)
}

// publishCodecs returns those of the supported codecs that are enabled, video first and otherwise in the operator's order. An SDK whose codec is
// missing takes the first one.
func publishCodecs(supported []signal.Codec, enabled []string) (out []signal.Codec) {
	if len(enabled) == 0 {
		return supported
	}
	for _, kind := range []string{"video/", "audio/"} {
		for _, mime := range enabled {
			i := slices.IndexFunc(supported, func(s signal.Codec) bool { return strings.EqualFold(s.MIMEType, mime) })
			if i >= 0 && strings.HasPrefix(supported[i].MIMEType, kind) && !slices.Contains(out, supported[i]) {
				out = append(out, supported[i])
			}
		}
	}
	return out
}

// CheckOffer refuses a client of WHIP that offers a track in no enabled codec. Such a client cannot be asked to take another.
func (g whipGuest) CheckOffer(offer string) error {
	id, rule := g.req.Room.Project(), "rooms.enabled_codecs"
	enabled := description.Enabled(g.codecs.enabled(id))
	if enabled.Suffice(offer) {
		return nil
	}
	if len(g.codecs.projects.Current().Of(id).Settings.Codecs) > 0 {
		rule = "project " + id.String()
	}
	return httpapi.Coded(http.StatusUnprocessableEntity, "unsupported",
		"the offer has a track in none of the codecs that "+rule+" allows: "+strings.Join(enabled, ", "),
		"change the client's settings")
}

func (c *Config) validateRoomRules() error {
	var errs []error
	if err := description.Enabled(c.Media.Codecs).Validate(); err != nil {
		errs = append(errs, fmt.Errorf("rooms.enabled_codecs: %w", err))
	}
	switch low, high := c.Rooms.MinPlayoutDelay, c.Rooms.MaxPlayoutDelay; {
	case min(low, high) < 0 || max(low, high) > maxPlayoutDelay:
		errs = append(errs, fmt.Errorf("rooms.min_playout_delay, rooms.max_playout_delay: must be 0 to %s", maxPlayoutDelay))
	case high > 0 && low > high:
		errs = append(errs, fmt.Errorf("rooms.min_playout_delay: %s is above rooms.max_playout_delay, %s", low, high))
	}
	return errors.Join(errs...)
}

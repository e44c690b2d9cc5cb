package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// This file keeps a pinned room in its regions. The pin is in the room's record and in the ownership table, which all nodes have. The room's
// metadata and agents are therefore not in the table.
//
// A node whose table lags can still open the room, as a new one. It gets nothing of the pinned room:
//
//	it learns the entry        │ it ends its own room with ReasonMisplaced, and its clients join again
//	it reports to a node of it │ that node answers with Ended and the pin, with the same effect

// ErrPinned is wrapped by the errors for what a room's pin does not allow. Their text is for users.
var ErrPinned = errors.New("the room is pinned")

const (
	// maxPinnedSettings is more than the settings of a pinned room take in the ownership table. Longer ones need not be decoded.
	maxPinnedSettings = 2 << 10
	// heardPinLife is how long a node goes by a pin that another has told it, while its ownership table lacks the room.
	heardPinLife = 30 * time.Second
)

type heardPin struct {
	pin   mesh.Pin
	until time.Time
}

// pinError wraps ErrPinned.
type pinError string

func (e pinError) Error() string { return string(e) }
func (pinError) Unwrap() error   { return ErrPinned }

// CheckPin returns an error that wraps ErrPinned if an open room with one pin does not satisfy whoever asks for another.
func CheckPin(open, asked mesh.Pin) error {
	if open.Within(asked) {
		return nil
	}
	return pinError(fmt.Sprintf("the room has to be pinned to %s, but it is open in %s, and a pin is fixed when a room opens: end the room, or use another name",
		asked, cmp.Or(open, "all regions")))
}

// NoNodeFor returns the error, which wraps ErrPinned and ErrUnavailable, for a room in whose regions no node can serve.
func NoNodeFor(pin mesh.Pin) error {
	return unavailable{pinError(fmt.Sprintf("the room is pinned to %s, and no node is available there: try again later", pin))}
}

type unavailable struct{ error }

func (e unavailable) Unwrap() []error { return []error{e.error, ErrUnavailable} }

// Pin returns the pin of a room, and whether this node knows that the room is open. It does not block.
func (d *Directory) Pin(name mesh.RoomName) (pin mesh.Pin, open bool) {
	d.mu.Lock()
	r, heard := d.rooms[name], d.heard[name]
	d.mu.Unlock()
	o, owned := d.deps.Owners.Lookup(name)
	if r != nil {
		r.mu.Lock()
		pin, open = r.meta.Regions, !r.ended && (owned && o.ID == r.meta.ID || !owned && (r.role != RoleProvisional || r.usage.handles > 0 || r.usage.creating > 0))
		r.mu.Unlock()
	}
	switch {
	case open:
		return pin, true
	case owned:
		return pinOf(o), true
	case heard.pin != "" && time.Now().Before(heard.until):
		return heard.pin, true
	}
	return "", false
}

func pinOf(o Ownership) mesh.Pin {
	if len(o.Settings) > maxPinnedSettings {
		return ""
	}
	kept, _ := decodeSettings(o.Settings)
	return kept.Regions
}

// hear notes the pin of a room that is open on other nodes.
func (d *Directory) hear(name mesh.RoomName, pin mesh.Pin) {
	if _, owned := d.deps.Owners.Lookup(name); pin == "" || owned {
		return
	}
	now := time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.heard) >= d.cfg.MaxRooms {
		maps.DeleteFunc(d.heard, func(_ mesh.RoomName, h heardPin) bool { return now.After(h.until) })
	}
	if _, known := d.heard[name]; known || len(d.heard) < d.cfg.MaxRooms {
		d.heard[name] = heardPin{pin, now.Add(heardPinLife)}
	}
}

// checkJoin returns why a participant who asks for a pin may not enter the room on this node.
func (r *room) checkJoin(asked mesh.Pin) error {
	r.mu.Lock()
	pin, gone := r.meta.Regions, r.ended && !r.turnedAway
	r.mu.Unlock()
	if gone { // The next room of this name has a pin of its own.
		return nil
	}
	if !r.d.cluster.Inside(pin, r.d.self) {
		return unavailable{pinError(fmt.Sprintf("the room is pinned to %s, and node %s is not there", pin, r.d.self))}
	}
	return CheckPin(pin, asked)
}

// awaitRecord waits for the owner's record of a pinned room, so that a join begins with the metadata, which the ownership table lacks.
func (r *room) awaitRecord(ctx context.Context) {
	r.mu.Lock()
	pin, owner := r.meta.Regions, r.meta.Owner
	r.mu.Unlock()
	if pin == "" || owner == "" || owner == r.d.self || !r.d.cluster.Alive(owner) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.d.seatTimeoutFor(owner))
	defer cancel()
	for complete := false; r.call(ctx, func() { complete = r.complete || r.currentRole() != RoleEdge }) && !complete; {
		wait.For(ctx, findInterval/4)
	}
}

// misplaced reports whether this node's part of the room cannot go on under an entry. It was opened with a pin that the entry does not satisfy,
// or this node or the owner is outside the entry's regions.
func (r *room) misplaced(o Ownership) bool {
	pin := pinOf(o)
	if o.Settings == "" { // The table had no space for them.
		pin = r.meta.Regions
	}
	return !pin.Within(r.meta.Regions) || r.d.cluster.Outside(pin, r.d.self) || r.d.cluster.Outside(pin, o.Node)
}

// leaveMisplaced ends the room on this node alone. The caller finishes it.
func (r *room) leaveMisplaced(pin mesh.Pin) {
	r.d.hear(r.name, pin)
	r.mu.Lock()
	r.ended, r.turnedAway = true, true
	r.mu.Unlock()
	r.d.log.Info("room ended on this node, because of the regions to which it is pinned", "room", r.name, "regions", string(pin))
	r.d.deps.Handler.Ended(r.name, ReasonMisplaced)
}

// screen reports whether a frame of a peer may reach the room. Nodes without an owner agree on the narrowest pin.
func (r *room) screen(peer mesh.NodeID, f *pb.Frame) bool {
	if pin := mesh.Pin(f.GetEnded().GetRegions()); pin != "" {
		if !r.claim.known || peer == r.claim.owner.Node && f.GetEpoch() == r.claim.owner.Epoch {
			r.giveWay(pin)
		}
		return false
	}
	theirs := mesh.Pin(f.GetReport().GetKnown().GetRegions())
	if !r.claim.known && theirs != "" && theirs != r.meta.Regions && theirs.Within(r.meta.Regions) {
		if !r.d.cluster.Inside(theirs, r.d.self) {
			r.giveWay(theirs)
			return false
		}
		meta := r.meta
		meta.Regions = theirs
		r.setMeta(meta)
	}
	switch pin := r.meta.Regions; {
	case theirs != "" && !pin.Within(theirs): // Its participants would reach regions that they have excluded.
		return false
	case r.d.cluster.Outside(pin, peer):
		if f.GetReport() != nil {
			r.turnAway(peer)
		}
		return false
	default:
		return r.d.cluster.Inside(pin, peer) || r.edges[peer] != nil || peer == r.claim.owner.Node
	}
}

// giveWay ends this node's part of a room that is pinned to other regions. If a claim is in progress, follow finishes the room.
func (r *room) giveWay(pin mesh.Pin) {
	if !r.over() {
		r.leaveMisplaced(pin)
	}
	if !r.claim.calling {
		r.finish(true)
	}
}

// turnAway tells a node that it is outside the room's regions.
func (r *room) turnAway(node mesh.NodeID) {
	r.send(node, &pb.Frame{Body: &pb.Frame_Ended{Ended: &pb.Ended{Reason: ReasonMisplaced, Regions: string(r.meta.Regions)}}})
}

// dropOutsiders removes the nodes that took part in the room before this one learned of its pin.
func (r *room) dropOutsiders() {
	if r.screened == r.meta.Regions {
		return
	}
	r.screened = r.meta.Regions
	for node := range r.edges {
		if r.d.cluster.Outside(r.screened, node) {
			r.dropNode(node)
			delete(r.edges, node)
			r.turnAway(node)
		}
	}
}

// deputy returns the node that acts for this one, which is outside a room's regions, where a room needs a new owner.
func (d *Directory) deputy(name mesh.RoomName, pin mesh.Pin) (mesh.NodeID, error) {
	for _, node := range d.cluster.HomesInside(pin, string(name), len(d.cluster.Live())) {
		if d.cluster.Alive(node) {
			return node, nil
		}
	}
	return "", NoNodeFor(pin)
}

// createInside has a node of a new room's regions open it. The status is STATUS_NOT_OWNER if that should be repeated.
func (d *Directory) createInside(ctx context.Context, meta mesh.Room) (answer, error) {
	node, err := d.deputy(meta.Name, meta.Regions)
	if err != nil {
		return answer{}, err
	}
	return d.callPeer(ctx, node, meta.Name, &pb.Request{Ask: &pb.Request_Create{Create: wire.EncodeRoom(meta)}}, d.cfg.CallTimeout)
}

// serveOutsider answers a node outside a room's regions, if its request needs more than that of another node. Such a node gets the answers of the
// server API, and none of those for joins.
func (d *Directory) serveOutsider(ctx context.Context, peer mesh.NodeID, name mesh.RoomName, req *pb.Request) (a answer, served bool) {
	pin, open := d.Pin(name)
	if !open {
		pin = mesh.Pin(req.GetCreate().GetRegions())
	}
	switch o, owned := d.deps.Owners.Lookup(name); {
	case d.cluster.Inside(pin, peer):
		return a, false
	case req.GetList().GetMirror(), req.GetSeat() != nil, req.GetRecall() != nil, !d.cluster.Inside(pin, d.self):
		return notOwner, true
	case owned && d.find(name) == nil:
		if d.takeOver(ctx, name, o).Node == d.self {
			d.enterRoom(name)
		}
	case !owned && req.GetCreate().GetRegions() != "":
		meta := wire.DecodeRoom(req.GetCreate())
		meta.Name = name
		if m, err := d.create(ctx, meta); err == nil {
			return answer{status: pb.Status_STATUS_OK, room: m}, true
		}
		return notOwner, true
	}
	return a, false
}

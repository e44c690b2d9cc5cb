package directory

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// RoomStatus is the state of a room on this node.
type RoomStatus struct {
	Room    mesh.Room
	Role    Role
	Local   int           // participants on this node
	Helpers int           // those of Local that are no people in the room: recorders, agents and hidden participants
	Remote  int           // participants on other nodes
	Nodes   []mesh.NodeID // other nodes with participants, sorted
}

// Moderate sends a command to a participant's node. It returns when the owner has sent the command, and for an Evict when that node has it.
// Errors: ErrNoRoom, ErrNoParticipant, ErrInvalid, ErrUnavailable.
func (d *Directory) Moderate(ctx context.Context, room mesh.RoomName, who mesh.Identity, c Command) error {
	_, err := d.call(ctx, room, &pb.Request{Ask: &pb.Request_Moderate{Moderate: &pb.Moderate{Identity: string(who), Order: commandToWire(c)}}})
	return err
}

// SendData sends a message without a sender to the room. Errors: as Moderate.
func (d *Directory) SendData(ctx context.Context, room mesh.RoomName, m mesh.DataMessage) error {
	m.Sender = ""
	_, err := d.call(ctx, room, &pb.Request{Ask: &pb.Request_Send{Send: wire.EncodeData(m)}})
	return err
}

// UpdateRoom changes the room's metadata, and returns when that is committed, and the next join at any node would get it. Errors: as Moderate.
func (d *Directory) UpdateRoom(ctx context.Context, room mesh.RoomName, metadata string) (mesh.Room, error) {
	a, err := d.write(ctx, room, &pb.Request{Ask: &pb.Request_SetMetadata{SetMetadata: &pb.SetMetadata{Metadata: metadata}}})
	if err == nil {
		d.awaitMetadata(ctx, a.room)
		err = d.checkKept(ctx, a.room)
	}
	return a.room, err
}

// Participants returns all participants of the room, earliest join first, from the owner's state. If the owner does not answer, it returns
// the participants known to this node. Errors: as Moderate.
func (d *Directory) Participants(ctx context.Context, room mesh.RoomName) ([]mesh.Participant, error) {
	d.find(room).call(ctx, func() {}) // the room applies what this node's participants have put, so one who has just joined is listed
	all, sure := d.mirrored(room)
	if sure {
		return all, nil
	}
	a, err := d.call(ctx, room, &pb.Request{Ask: &pb.Request_List{List: &pb.List{}}})
	if errors.Is(err, ErrUnavailable) && len(all) > 0 {
		return all, nil
	}
	return a.participants, err
}

// mirrored returns the participants known to this node. sure is true if the owner would return the same.
func (d *Directory) mirrored(name mesh.RoomName) (all []mesh.Participant, sure bool) {
	r := d.find(name)
	if r == nil {
		return nil, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended {
		return nil, false
	}
	return r.roster.Except(""), r.role != RoleEdge || (r.complete && r.usage.handles > 0)
}

// Rooms returns the rooms this node takes part in, by name.
func (d *Directory) Rooms() []RoomStatus {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]RoomStatus, 0, len(d.rooms))
	for _, r := range d.rooms {
		out = append(out, r.status())
	}
	slices.SortFunc(out, func(a, b RoomStatus) int { return strings.Compare(string(a.Room.Name), string(b.Room.Name)) })
	return out
}

// Census returns how many participants each node has in the rooms that this node takes part in.
func (d *Directory) Census() map[mesh.NodeID]int {
	d.mu.Lock()
	defer d.mu.Unlock()
	count := map[mesh.NodeID]int{}
	for _, r := range d.rooms {
		r.mu.Lock()
		for node, records := range r.roster.Records {
			count[node] += len(records)
		}
		r.mu.Unlock()
	}
	return count
}

func (r *room) status() RoomStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := RoomStatus{Room: r.meta, Role: r.role, Local: len(r.roster.Records[r.d.self]), Nodes: r.roster.RemoteNodes()}
	s.Helpers = s.Local - r.roster.Count(r.d.self).Visible
	for _, n := range s.Nodes {
		s.Remote += len(r.roster.Records[n])
	}
	return s
}

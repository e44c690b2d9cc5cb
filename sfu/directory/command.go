package directory

import (
	"maps"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
	"github.com/meridian-sfu/meridian/sfu/directory/wire"
)

// Reasons for removing a participant or ending a room. The numbers are those of LiveKit's DisconnectReason.
const (
	ReasonDuplicateIdentity int32 = 2
	ReasonRemoved           int32 = 4
	ReasonRoomDeleted       int32 = 5
	ReasonMisplaced         int32 = 6 // STATE_MISMATCH: the room ends on this node because of its pin, and its clients should join again
	ReasonRoomFull          int32 = 7 // JOIN_FAILURE, because LiveKit has no reason of its own for this
	ReasonRoomClosed        int32 = 10
	ReasonConnectionTimeout int32 = 14
)

// Command is a command to a participant's node: Evict, Mute, Change or Subscribe of the owner, or Moved.
type Command interface{ isCommand() }

// Evict ends the participant's session.
type Evict struct{ Reason int32 }

// Mute mutes a source of the participant, or asks the participant to unmute it.
type Mute struct {
	Source mesh.SourceID
	Muted  bool
}

// Change changes the participant's record. Nil fields change nothing; an empty value in Attributes deletes its key.
type Change struct {
	Name       *string
	Metadata   *string
	Attributes map[string]string
	Permission *mesh.Permission
}

// Subscribe subscribes the participant to sources, or unsubscribes it.
type Subscribe struct {
	Sources []mesh.SourceID
	Want    bool
}

// Moved tells a node that the participant is now on another one: its session here ends, and nobody is told that it left. It is never sent
// between nodes: each learns it from the participant's record.
type Moved struct{}

func (Moved) isCommand()     {}
func (Evict) isCommand()     {}
func (Mute) isCommand()      {}
func (Change) isCommand()    {}
func (Subscribe) isCommand() {}

func commandToWire(c Command) *pb.Order {
	switch c := c.(type) {
	case Evict:
		return &pb.Order{Kind: &pb.Order_Evict{Evict: &pb.Evict{Reason: c.Reason}}}
	case Mute:
		return &pb.Order{Kind: &pb.Order_Mute{Mute: &pb.Mute{Source: string(c.Source), Muted: c.Muted}}}
	case Change:
		w := &pb.Change{Name: c.Name, Metadata: c.Metadata, Attributes: maps.Clone(c.Attributes)}
		if c.Permission != nil {
			w.Permission = wire.EncodePermission(*c.Permission)
		}
		return &pb.Order{Kind: &pb.Order_Change{Change: w}}
	case Subscribe:
		return &pb.Order{Kind: &pb.Order_Subscribe{Subscribe: &pb.Subscribe{Sources: wire.Convert[string](c.Sources), Want: c.Want}}}
	}
	return nil
}

// commandFromWire returns nil for a command that only later releases support.
func commandFromWire(w *pb.Order) Command {
	switch k := w.GetKind().(type) {
	case *pb.Order_Evict:
		return Evict{Reason: k.Evict.GetReason()}
	case *pb.Order_Mute:
		return Mute{Source: mesh.SourceID(k.Mute.GetSource()), Muted: k.Mute.GetMuted()}
	case *pb.Order_Change:
		if k.Change == nil {
			return nil
		}
		c := Change{Name: k.Change.Name, Metadata: k.Change.Metadata, Attributes: k.Change.GetAttributes()}
		if p := k.Change.GetPermission(); p != nil {
			permission := wire.DecodePermission(p)
			c.Permission = &permission
		}
		return c
	case *pb.Order_Subscribe:
		return Subscribe{Sources: wire.Convert[mesh.SourceID](k.Subscribe.GetSources()), Want: k.Subscribe.GetWant()}
	}
	return nil
}

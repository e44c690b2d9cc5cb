package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// Limits for the contents of a frame, in addition to those of package mesh. A frame that exceeds them is refused.
const (
	Version         = 1
	MaxFrameBytes   = 4 << 20
	MaxBatch        = 4096 // participants in one frame
	maxShort        = 256  // bytes of an ID, a codec name, a reason
	maxLong         = 4096 // bytes of format parameters
	maxList         = 64   // encodings, extensions, capabilities
	maxACL          = 4096 // identities in an access list
	maxDestinations = 4096
	MaxNodes        = 4096
	maxPayload      = 1 << 20 // bytes of one data message
	maxScore        = 5       // mean opinion score
)

// A record shares its frame with that of the room, and with the profiles of those who left.
const (
	MaxRecordBytes = 3 << 19   // of a record of this node, with all its parts
	RecordHeadroom = 256 << 10 // of that, for what a node adds without a request
)

// ErrFrame is wrapped by the errors for frames that exceed a limit or are invalid.
var ErrFrame = errors.New("directory: malformed frame")

// Check validates a frame from a node. Records in a report must be of that node's own participants.
func Check(f *pb.Frame, from mesh.NodeID) error {
	if f.GetVersion() < Version {
		return fmt.Errorf("%w: version %d", ErrFrame, f.GetVersion())
	}
	switch f.GetBody().(type) {
	case *pb.Frame_Hello, *pb.Frame_Response:
	case nil:
		return nil // a kind of frame from a later release: ignored
	default:
		if _, err := mesh.ParseQualifiedRoom(f.GetRoom()); err != nil {
			return fmt.Errorf("%w: %w", ErrFrame, err)
		}
	}
	switch b := f.GetBody().(type) {
	case *pb.Frame_Report:
		return errors.Join(checkBatch(b.Report.GetParticipants(), from), CheckRoom(b.Report.GetKnown()), checkBatch(b.Report.GetRemembered(), ""),
			checkBatch(b.Report.GetDeparted(), ""), checkBatch(b.Report.GetVisits(), from),
			atMost("announced IDs", len(b.Report.GetAnnounced()), MaxBatch*(1+mesh.MaxSourcesPerMember)))
	case *pb.Frame_Update:
		if len(b.Update.GetReported()) > MaxNodes {
			return fmt.Errorf("%w: %d nodes", ErrFrame, len(b.Update.GetReported()))
		}
		return errors.Join(checkBatch(b.Update.GetParticipants(), ""), CheckRoom(b.Update.GetRoom()))
	case *pb.Frame_Command:
		return errors.Join(short("participant", b.Command.GetParticipant()), checkOrder(b.Command.GetOrder()))
	case *pb.Frame_Ended:
		return checkPin(b.Ended.GetRegions())
	case *pb.Frame_Data:
		return CheckData(b.Data)
	case *pb.Frame_Gap:
		to, forgotten := b.Gap.GetDestinations(), b.Gap.GetForgotten()
		return errors.Join(atMost("destinations", len(to), maxDestinations), atMost("senders", len(forgotten), MaxBatch))
	case *pb.Frame_Behind:
		return short("sender", b.Behind.GetSender())
	case *pb.Frame_Voices:
		return atMost("voices", len(b.Voices.GetVoices()), MaxBatch)
	case *pb.Frame_TrackData:
		return errors.Join(short("data track", b.TrackData.GetTrack()), atMost("payload", len(b.TrackData.GetPayload()), maxPayload))
	case *pb.Frame_Request:
		switch ask := b.Request.GetAsk().(type) {
		case *pb.Request_Moderate:
			return errors.Join(short("identity", ask.Moderate.GetIdentity()), checkOrder(ask.Moderate.GetOrder()))
		case *pb.Request_SetMetadata:
			return atMost("metadata", len(ask.SetMetadata.GetMetadata()), mesh.MaxMetadataBytes)
		case *pb.Request_Send:
			return CheckData(ask.Send)
		case *pb.Request_Seat:
			return short("identity", ask.Seat.GetIdentity())
		case *pb.Request_Recall:
			return short("identity", ask.Recall.GetIdentity())
		case *pb.Request_Perform:
			return errors.Join(short("participant", ask.Perform.GetParticipant()), checkTask(ask.Perform))
		case *pb.Request_Create:
			return CheckRoom(ask.Create)
		case *pb.Request_Rooms:
			return errors.Join(atMost("rooms", len(ask.Rooms.GetNames()), MaxBatch), shorts("room", ask.Rooms.GetNames()))
		}
	case *pb.Frame_Response:
		errs := []error{CheckRoom(b.Response.GetRoom()), atMost("rooms", len(b.Response.GetRooms()), MaxBatch)}
		for batch := range slices.Chunk(b.Response.GetParticipants(), MaxBatch) {
			errs = append(errs, checkBatch(batch, ""))
		}
		for _, f := range b.Response.GetRooms() {
			errs = append(errs, CheckRoom(f.GetRoom()))
		}
		return errors.Join(errs...)
	}
	return nil
}

// checkBatch validates records. If from is not empty, they must belong to that node.
func checkBatch(records []*pb.Participant, from mesh.NodeID) error {
	if err := atMost("participants", len(records), MaxBatch); err != nil {
		return err
	}
	for _, p := range records {
		if from != "" && p.GetNode() != string(from) {
			return fmt.Errorf("%w: node %s sent a record of node %.64q", ErrFrame, from, p.GetNode())
		}
		if err := checkParticipant(p); err != nil {
			return err
		}
	}
	return nil
}

func checkParticipant(p *pb.Participant) error {
	if p.GetId() == "" {
		return fmt.Errorf("%w: participant without ID", ErrFrame)
	}
	if _, err := mesh.ParseIdentity(p.GetIdentity()); err != nil {
		return fmt.Errorf("%w: %w", ErrFrame, err)
	}
	if _, err := mesh.ParseNodeID(p.GetNode()); err != nil {
		return fmt.Errorf("%w: %w", ErrFrame, err)
	}
	if first := p.GetFirstNode(); first != "" {
		if _, err := mesh.ParseNodeID(first); err != nil {
			return fmt.Errorf("%w: %w", ErrFrame, err)
		}
	}
	if p.GetState() > uint32(mesh.StateDisconnected) {
		return fmt.Errorf("%w: participant state %d", ErrFrame, p.GetState())
	}
	if score := p.GetQuality().GetScore(); !(score >= 0 && score <= maxScore) { // false for NaN, too
		return fmt.Errorf("%w: quality %v", ErrFrame, score)
	}
	errs := []error{
		short("participant", p.GetId()), short("name", p.GetName()), short("kind", p.GetKind()), short("region", p.GetRegion()),
		atMost("metadata", len(p.GetMetadata()), mesh.MaxMetadataBytes), checkAttributes(p.GetAttributes()),
		atMost("attributes", mesh.AttributesBytes(p.GetAttributes())+mesh.AttributesBytes(p.GetReservedAttributes()),
			mesh.MaxAttributesBytes+2*mesh.ReservedAttributeBytes),
		checkPermission(p.GetPermission()), atMost("capabilities", len(p.GetCapabilities()), maxList),
		atMost("sources", len(p.GetSources()), mesh.MaxSourcesPerMember),
		atMost("access list", len(p.GetSubscribers().GetIdentities()), maxACL),
	}
	for identity, list := range p.GetSubscribers().GetIdentities() {
		errs = append(errs, short("identity", identity), atMost("sources", len(list.GetSources()), mesh.MaxSourcesPerMember), shorts("source", list.GetSources()))
	}
	for _, s := range p.GetSources() {
		errs = append(errs, checkSource(s))
	}
	errs = append(errs, atMost("backups", len(p.GetBackups()), mesh.MaxSourcesPerMember), atMost("backups wanted", len(p.GetBackupsWanted()), MaxBatch), shorts("source", p.GetBackupsWanted()))
	for _, b := range p.GetBackups() {
		errs = append(errs, short("source", b.GetOf()), checkSource(b.GetSource()))
	}
	errs = append(errs, atMost("data tracks", len(p.GetDataTracks()), mesh.MaxDataTracks), atMost("data tracks", len(p.GetDataWanted()), MaxBatch), shorts("data track", p.GetDataWanted()))
	for _, t := range p.GetDataTracks() {
		errs = append(errs, shorts("data track", []string{t.GetId(), t.GetName()}), atMost("handle", int(t.GetHandle()), math.MaxUint16),
			atMost("encryption", int(t.GetEncryption()), 255), atMost("format", len(t.GetFormat()), maxLong))
	}
	return errors.Join(errs...)
}

func checkSource(s *pb.Source) error {
	if s.GetId() == "" || s.GetKind() > uint32(mesh.Video) || s.GetType() > 255 || s.GetEncryption() > 255 || s.GetBackupPolicy() > 255 {
		return fmt.Errorf("%w: source %.64q", ErrFrame, s.GetId())
	}
	errs := []error{
		shorts("source", []string{s.GetId(), s.GetClientId(), s.GetName(), s.GetMimeType(), s.GetMid(), s.GetStreamName(), s.GetBackup()}),
		shortRoom(s.GetForwardedFrom()),
		atMost("format parameters", len(s.GetFmtp()), maxLong),
		atMost("encodings", len(s.GetEncodings()), maxList), atMost("extensions", len(s.GetExtensions()), maxList),
	}
	for _, e := range s.GetEncodings() {
		errs = append(errs, short("rid", e.GetRid()))
	}
	for _, x := range s.GetExtensions() {
		errs = append(errs, short("extension", x.GetUri()), atMost("extension ID", int(x.GetId()), 255))
	}
	return errors.Join(errs...)
}

// CheckRoom validates the record of a room; nil is valid.
func CheckRoom(r *pb.Room) error {
	if r == nil {
		return nil
	}
	if r.GetEmptyTimeout() < 0 || r.GetDepartureTimeout() < 0 {
		return fmt.Errorf("%w: negative timeout", ErrFrame)
	}
	if low, high := r.GetMinPlayoutDelay(), r.GetMaxPlayoutDelay(); low < 0 || high < 0 {
		return fmt.Errorf("%w: negative playout delay", ErrFrame)
	}
	return errors.Join(short("room ID", r.GetId()), short("owner", r.GetOwner()), shortRoom(r.GetName()), checkPin(r.GetRegions()),
		atMost("metadata", len(r.GetMetadata()), mesh.MaxMetadataBytes), atMost("agents", len(r.GetAgents()), mesh.MaxMetadataBytes))
}

func checkPin(list string) error {
	if list == "" {
		return nil
	}
	if pin, err := mesh.ParsePin(list); err != nil || string(pin) != list {
		return fmt.Errorf("%w: regions are not a sorted list", ErrFrame)
	}
	return nil
}

func checkOrder(o *pb.Order) error {
	switch k := o.GetKind().(type) {
	case *pb.Order_Mute:
		return short("source", k.Mute.GetSource())
	case *pb.Order_Change:
		return errors.Join(short("name", k.Change.GetName()), atMost("metadata", len(k.Change.GetMetadata()), mesh.MaxMetadataBytes),
			checkAttributes(k.Change.GetAttributes()), checkPermission(k.Change.GetPermission()))
	case *pb.Order_Subscribe:
		return errors.Join(atMost("sources", len(k.Subscribe.GetSources()), MaxBatch), shorts("source", k.Subscribe.GetSources()))
	}
	return nil
}

func checkTask(w *pb.Perform) error {
	if w.GetChange() != nil {
		return checkOrder(&pb.Order{Kind: &pb.Order_Change{Change: w.GetChange()}})
	}
	c := w.GetCall()
	return errors.Join(short("method", c.GetMethod()), atMost("payload", len(c.GetPayload()), maxPayload), CheckRoom(w.GetMove().GetTo()), shortRoom(w.GetForward().GetTo()))
}

// CheckData validates a data message.
func CheckData(d *pb.Data) error {
	return errors.Join(short("sender", d.GetSender()), atMost("payload", len(d.GetPayload()), maxPayload),
		atMost("destinations", len(d.GetDestinations()), maxDestinations), shorts("destination", d.GetDestinations()))
}

func checkPermission(p *pb.Permission) error {
	for _, t := range p.GetCanPublishSources() {
		if t > 255 {
			return fmt.Errorf("%w: source type %d", ErrFrame, t)
		}
	}
	return atMost("source types", len(p.GetCanPublishSources()), maxList)
}

func checkAttributes(a map[string]string) error {
	return atMost("attributes", mesh.AttributesBytes(a), mesh.MaxAttributesBytes)
}

// CheckOwn checks a record of this node as the other nodes will, because an invalid one would make them refuse its
// frame. It may have size bytes. The error is fit for a client.
func CheckOwn(p mesh.Participant, self mesh.NodeID, size int) error {
	w := EncodeParticipant(p)
	b, err := proto.Marshal(w) // fails for strings that are not UTF-8
	if err = cmp.Or(err, checkBatch([]*pb.Participant{w}, self), atMost("bytes", len(b), size)); err != nil {
		cause := strings.ReplaceAll(err.Error(), ErrFrame.Error()+": ", "")
		return fmt.Errorf("the participant's record exceeds a limit: %s", cause)
	}
	return nil
}

func short(what, s string) error { return atMost(what, len(s), maxShort) }

func shortRoom(name string) error { return atMost("room", len(name), mesh.MaxQualifiedLength) }

func shorts(what string, list []string) error {
	for _, s := range list {
		if err := short(what, s); err != nil {
			return err
		}
	}
	return nil
}

func atMost(what string, n, most int) error {
	if n > most {
		return fmt.Errorf("%w: %s: %d, at most %d", ErrFrame, what, n, most)
	}
	return nil
}

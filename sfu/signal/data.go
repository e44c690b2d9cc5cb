package signal

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// MaxDataBytes is the largest message on a client's data channel in either direction, as announced by a=max-message-size in our SDP
// (RFC 8841 §6).
const MaxDataBytes = mesh.MaxDataBytes

// dataSequenceField is the field number of DataPacket.sequence.
const dataSequenceField = 16

// The errors of StampData.
var (
	ErrDataTooLarge   = errors.New("signal: data message is too large")
	ErrDataMalformed  = errors.New("signal: data message cannot be decoded")
	ErrDataNotAllowed = errors.New("signal: participant may not send data")
	ErrDataDropped    = errors.New("signal: data message of this kind is not forwarded")
)

// StampData converts a message that a client sent on a data channel into the one that other clients receive. It overwrites the sender with
// the true one, or leaves it empty for a hidden participant, and sets the kind according to the channel. It writes the destinations to the
// fields that older and newer clients read; identify finds the identity of a destination named by ID only. The sequence number of a
// reliable message and unknown fields are kept.
//
// The error is one of the ErrData values, wrapped.
//
//nolint:staticcheck // older clients know only the deprecated fields
func StampData(raw []byte, reliable bool, sender mesh.Participant, identify func(mesh.ParticipantID) (mesh.Identity, bool)) (mesh.DataMessage, error) {
	if !sender.Permission.CanPublishData {
		return mesh.DataMessage{}, ErrDataNotAllowed
	}
	if len(raw) > MaxDataBytes {
		return mesh.DataMessage{}, fmt.Errorf("%w: %d bytes", ErrDataTooLarge, len(raw))
	}
	p := new(livekit.DataPacket)
	if err := proto.Unmarshal(raw, p); err != nil {
		return mesh.DataMessage{}, ErrDataMalformed
	}
	// Newer kinds of values appear as unknown fields; without any the message is empty.
	if p.GetValue() == nil && len(p.ProtoReflect().GetUnknown()) == 0 {
		return mesh.DataMessage{}, fmt.Errorf("%w: it is empty", ErrDataMalformed)
	}
	identity, sid := string(sender.Identity), string(sender.ID)
	if sender.Permission.Hidden {
		identity, sid = "", ""
	}
	agent := sender.Permission.Agent || sender.Kind == "agent"
	if !hasOtherAuthor(p, agent) {
		p.ParticipantIdentity = identity
	}
	p.ParticipantSid = sid
	p.Kind = livekit.DataPacket_LOSSY
	if reliable {
		p.Kind = livekit.DataPacket_RELIABLE
	}
	switch v := p.GetValue().(type) {
	case *livekit.DataPacket_User:
		v.User.ParticipantIdentity, v.User.ParticipantSid = identity, sid
		if err := setDestinations(p, v.User, identify); err != nil {
			return mesh.DataMessage{}, err
		}
	case *livekit.DataPacket_Transcription:
		if !agent {
			return mesh.DataMessage{}, fmt.Errorf("%w: only agents may send transcriptions", ErrDataDropped)
		}
	case *livekit.DataPacket_EncryptedPacket:
		// livekit-client leaves the type out, and a receiver could not tell the message that it has decrypted from a plain one.
		if v.EncryptedPacket.GetEncryptionType() == livekit.Encryption_NONE {
			v.EncryptedPacket.EncryptionType = livekit.Encryption_GCM
		}
	case *livekit.DataPacket_Speaker: // only the server sends these
		return mesh.DataMessage{}, ErrDataDropped
	}
	m, err := dataMessage(p, reliable, sender.ID)
	m.Metrics = p.GetMetrics() != nil
	return m, err
}

// DataSequence returns the sequence number that a client gave a reliable message, 0 for none. A client that resumes sends messages again if
// it does not know whether they arrived.
func DataSequence(raw []byte) uint32 {
	sequence := uint64(0)
	for len(raw) > 0 {
		number, kind, n := protowire.ConsumeTag(raw)
		if n < 0 {
			return 0
		}
		raw = raw[n:]
		if number == dataSequenceField && kind == protowire.VarintType {
			if sequence, n = protowire.ConsumeVarint(raw); n < 0 {
				return 0
			}
		} else if n = protowire.ConsumeFieldValue(number, kind, raw); n < 0 {
			return 0
		}
		raw = raw[n:]
	}
	return uint32(sequence) // #nosec G115 -- protobuf truncates it too
}

// DataNonce returns the nonce of a message from the server API, or "". Messages with the same nonce are repetitions.
func DataNonce(payload []byte) string {
	p := new(livekit.DataPacket)
	if proto.Unmarshal(payload, p) != nil {
		return ""
	}
	return string(p.GetUser().GetNonce())
}

// hasOtherAuthor reports whether the message comes from an agent and names another participant as its author.
func hasOtherAuthor(p *livekit.DataPacket, agent bool) bool {
	if !agent || p.GetParticipantIdentity() == "" {
		return false
	}
	switch p.GetValue().(type) {
	case *livekit.DataPacket_ChatMessage, *livekit.DataPacket_Transcription:
		return true
	}
	return false
}

// setDestinations copies the destinations of a user message, as identities, to the fields that older and newer clients read.
//
//nolint:staticcheck // older clients know only the deprecated fields
func setDestinations(p *livekit.DataPacket, u *livekit.UserPacket, identify func(mesh.ParticipantID) (mesh.Identity, bool)) error {
	if len(p.DestinationIdentities) == 0 {
		p.DestinationIdentities = u.DestinationIdentities
	}
	slices.Sort(u.DestinationSids)
	for _, id := range slices.Compact(u.DestinationSids) { // repeated IDs must not make the message longer
		if identity, ok := identify(mesh.ParticipantID(id)); ok {
			p.DestinationIdentities = append(p.DestinationIdentities, string(identity))
		}
	}
	if len(u.DestinationSids) > 0 && len(p.DestinationIdentities) == 0 {
		// A message without destinations would go to everyone.
		return fmt.Errorf("%w: none of its destinations is in the room", ErrDataDropped)
	}
	u.DestinationIdentities, u.DestinationSids = p.DestinationIdentities, nil
	return nil
}

func dataMessage(p *livekit.DataPacket, reliable bool, sender mesh.ParticipantID) (mesh.DataMessage, error) {
	b, err := proto.Marshal(p)
	if err != nil {
		return mesh.DataMessage{}, fmt.Errorf("signal: encode data message: %w", err)
	}
	if len(b) > MaxDataBytes {
		const text = "%w: %d bytes with its sender and destinations, at most %d are allowed"
		return mesh.DataMessage{}, fmt.Errorf(text, ErrDataTooLarge, len(b), MaxDataBytes)
	}
	m := mesh.DataMessage{Sender: sender, Reliable: reliable, Payload: b}
	for _, d := range p.DestinationIdentities {
		m.Destinations = append(m.Destinations, mesh.Identity(d))
	}
	slices.Sort(m.Destinations)
	m.Destinations = slices.Compact(m.Destinations) // repeated destinations must not cause repeated delivery
	long := func(d mesh.Identity) bool { return len(d) > mesh.MaxNameLength }
	if len(m.Destinations) > maxListed || slices.ContainsFunc(m.Destinations, long) { // other nodes would refuse it
		const text = "%w: at most %d destinations of %d bytes are allowed"
		return mesh.DataMessage{}, fmt.Errorf(text, ErrDataTooLarge, maxListed, mesh.MaxNameLength)
	}
	return m, nil
}

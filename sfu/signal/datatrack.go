package signal

import (
	"google.golang.org/protobuf/proto"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// PublishData announces a data track.
type PublishData struct {
	Handle     uint32 // the client's number for the track, carried in each of its packets: 1 to 65535, checked by the Session
	Name       string
	Encryption mesh.Encryption
	Format     []byte // see mesh.DataTrack.Format
}

// DataSubscription is a client's choice whether to receive a data track.
type DataSubscription struct {
	Track     mesh.DataTrackID
	Subscribe bool
	FPS       uint32 // the client needs no more frames per second; 0 for all
}

// DataHandle is the number that the packets of a data track carry on the way to one client.
type DataHandle struct {
	Handle    uint16
	Track     mesh.DataTrackID
	Identity  mesh.Identity // of the publisher
	Publisher mesh.ParticipantID
}

func publishData(r *livekit.PublishDataTrackRequest) PublishData {
	p := PublishData{Handle: r.GetPubHandle(), Name: r.GetName(), Encryption: dataEncryption(r.GetEncryption())}
	if r.GetFrameEncoding() != nil || r.GetSchema() != nil {
		p.Format, _ = proto.Marshal(&livekit.DataTrackInfo{FrameEncoding: r.GetFrameEncoding(), Schema: r.GetSchema()}) // cannot fail: both were just decoded
	}
	return p
}

func dataEncryption(e livekit.Encryption_Type) mesh.Encryption {
	switch e {
	case livekit.Encryption_NONE:
		return mesh.EncryptionNone
	case livekit.Encryption_GCM:
		return mesh.EncryptionGCM
	}
	return mesh.EncryptionCustom
}

func dataSubscriptions(r *livekit.UpdateDataSubscription) ([]DataSubscription, error) {
	if len(r.GetUpdates()) > maxListed {
		return nil, &limitError{"data subscriptions"}
	}
	out := make([]DataSubscription, 0, len(r.GetUpdates()))
	for _, u := range r.GetUpdates() {
		if len(u.GetTrackSid()) > maxIDBytes {
			return nil, &limitError{"track ID"}
		}
		out = append(out, DataSubscription{mesh.DataTrackID(u.GetTrackSid()), u.GetSubscribe(), u.GetOptions().GetTargetFps()})
	}
	return out, nil
}

func dataTrackInfo(t *mesh.DataTrack) *livekit.DataTrackInfo {
	out := &livekit.DataTrackInfo{}
	if proto.Unmarshal(t.Format, out) != nil { // the format comes from another node, so it may be invalid
		out = &livekit.DataTrackInfo{}
	}
	out.PubHandle, out.Sid, out.Name, out.Encryption = uint32(t.Handle), string(t.ID), t.Name, livekit.Encryption_Type(t.Encryption)
	return out
}

// SendDataPublished answers PublishData.
func (c *Conn) SendDataPublished(t mesh.DataTrack) {
	c.send(&livekit.SignalResponse{Message: &livekit.SignalResponse_PublishDataTrackResponse{
		PublishDataTrackResponse: &livekit.PublishDataTrackResponse{Info: dataTrackInfo(&t)},
	}})
}

// SendDataRefused refuses a PublishData.
func (c *Conn) SendDataRefused(p PublishData, reason RequestReason, why string) {
	c.send(&livekit.SignalResponse{Message: &livekit.SignalResponse_RequestResponse{RequestResponse: &livekit.RequestResponse{
		Reason: livekit.RequestResponse_Reason(reason), Message: why,
		Request: &livekit.RequestResponse_PublishDataTrack{PublishDataTrack: &livekit.PublishDataTrackRequest{
			PubHandle: p.Handle, Name: p.Name[:min(len(p.Name), mesh.MaxNameLength)], Encryption: livekit.Encryption_Type(p.Encryption),
		}},
	}}})
}

// SendDataUnpublished tells the client that its own data track has ended.
func (c *Conn) SendDataUnpublished(t mesh.DataTrack) {
	c.send(&livekit.SignalResponse{Message: &livekit.SignalResponse_UnpublishDataTrackResponse{
		UnpublishDataTrackResponse: &livekit.UnpublishDataTrackResponse{Info: dataTrackInfo(&t)},
	}})
}

// SendDataUnknown answers an UnpublishData whose handle is unknown.
func (c *Conn) SendDataUnknown(handle uint32) {
	c.send(&livekit.SignalResponse{Message: &livekit.SignalResponse_RequestResponse{RequestResponse: &livekit.RequestResponse{
		Reason: livekit.RequestResponse_INVALID_HANDLE, Message: "no such data track",
		Request: &livekit.RequestResponse_UnpublishDataTrack{UnpublishDataTrack: &livekit.UnpublishDataTrackRequest{PubHandle: handle}},
	}}})
}

// SendDataHandles tells the client the handles of all data tracks it receives.
func (c *Conn) SendDataHandles(handles []DataHandle) {
	out := make(map[uint32]*livekit.DataTrackSubscriberHandles_PublishedDataTrack, len(handles))
	for _, h := range handles {
		out[uint32(h.Handle)] = &livekit.DataTrackSubscriberHandles_PublishedDataTrack{
			PublisherIdentity: string(h.Identity), PublisherSid: string(h.Publisher), TrackSid: string(h.Track),
		}
	}
	c.send(&livekit.SignalResponse{Message: &livekit.SignalResponse_DataTrackSubscriberHandles{
		DataTrackSubscriberHandles: &livekit.DataTrackSubscriberHandles{SubHandles: out},
	}})
}

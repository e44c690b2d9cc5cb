package directory

import (
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

// This file sends data that is useless if it arrives late. It goes directly to the nodes that need it, on a lossy feed, which does not repeat
// lost frames.

// Voices sends the loudness of this node's microphones to all other nodes of the room.
func (h *Handle) Voices(voices []mesh.Voice) {
	w := &pb.Voices{}
	for _, v := range voices {
		w.Voices = append(w.Voices, &pb.Voice{Source: string(v.Source), Loudness: uint32(v.Loudness)})
	}
	h.room.sendLossy(&pb.Frame{Body: &pb.Frame_Voices{Voices: w}}, func(mesh.NodeID) bool { return true })
}

// TrackData sends a packet of a data track to those of the given nodes that take part in the room.
func (h *Handle) TrackData(track mesh.DataTrackID, payload []byte, to map[mesh.NodeID]bool) {
	sent := h.room.sendLossy(&pb.Frame{Body: &pb.Frame_TrackData{TrackData: &pb.TrackData{Track: string(track), Payload: payload}}},
		func(id mesh.NodeID) bool { return to[id] })
	h.room.d.metrics.data.WithLabelValues("out").Add(float64(sent))
}

// sendLossy sends a frame to the nodes with participants for which to returns true, and returns the number of nodes it was queued for.
func (r *room) sendLossy(f *pb.Frame, to func(mesh.NodeID) bool) (sent int) {
	r.mu.Lock()
	var nodes []mesh.NodeID
	for node, records := range r.roster.Records {
		if node != r.d.self && !r.ended && len(records) > 0 && to(node) {
			nodes = append(nodes, node)
		}
	}
	f.Room, f.Epoch = string(r.name), r.meta.Epoch
	r.mu.Unlock()
	if len(nodes) == 0 {
		return 0
	}
	encoded := encode(f)
	for _, node := range nodes {
		if r.d.lossy.SendEncoded(node, encoded) {
			sent++
		}
	}
	return sent
}

func voicesFromWire(w *pb.Voices) []mesh.Voice {
	out := make([]mesh.Voice, 0, len(w.GetVoices()))
	for _, v := range w.GetVoices() {
		out = append(out, mesh.Voice{Source: mesh.SourceID(v.GetSource()), Loudness: uint8(min(v.GetLoudness(), 127))})
	}
	return out
}

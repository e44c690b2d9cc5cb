package localroom

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file forwards data tracks: streams of data frames that are useless when late, so lost packets are not retransmitted. The publisher
// assigns a handle to each of its tracks, and each subscriber gets another handle for the track. Packets contain the handle of their sender or
// recipient. Packets go to the nodes with subscribers, which are known from the participants' records (DataWanted).
//
//	 0                   1                   2                   3
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	| V=0 |S|F|X| - |   reserved    |            handle             |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|            sequence           |         frame number          |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|                           timestamp                           |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|  extensions, if X: ignored        |  payload ...

const dataHeaderBytes = 12

var (
	errDataHeader = errors.New("localroom: data track packet without a header of version 0")
	errDataHandle = errors.New("localroom: data track packet for a track that was not published")
)

type dataHeader struct{ handle, frame uint16 }

func parseDataHeader(b []byte) (dataHeader, error) {
	if len(b) < dataHeaderBytes || b[0]>>5 != 0 {
		return dataHeader{}, errDataHeader
	}
	return dataHeader{binary.BigEndian.Uint16(b[2:]), binary.BigEndian.Uint16(b[6:])}, nil
}

// dataSubscription is a data track that a client receives.
type dataSubscription struct {
	handle      uint16
	minInterval time.Duration // minimum time between two frames; 0 for all frames
	next        time.Time     // earliest time of the next frame
	frame       uint16        // number of the latest frame forwarded
	started     bool
}

// passes reports whether to forward a packet of the frame. Frames are forwarded completely, and no more often than the client wants.
func (d *dataSubscription) passes(frame uint16, now time.Time) bool {
	switch {
	case d.minInterval == 0 || d.started && frame == d.frame:
		return true
	case d.started && (now.Before(d.next) || int16(frame-d.frame) < 0): // #nosec G115 -- the difference wraps
		return false
	case d.started && now.Sub(d.next) < d.minInterval:
		d.next = d.next.Add(d.minInterval)
	default:
		d.next = now.Add(d.minInterval)
	}
	d.frame, d.started = frame, true
	return true
}

// maxDataSubscriptions is as many data tracks as a record can name. Further ones wait until others end.
const maxDataSubscriptions = 4096

// dataTracks are the data tracks that a client receives.
type dataTracks struct {
	subscriptions map[mesh.DataTrackID]*dataSubscription
	preferences   map[mesh.DataTrackID]dataPreference // the client's explicit choices
	lastHandle    uint16                              // handle assigned last
}

// reconcile updates the subscriptions to the existing tracks, and reports whether the set changed. wanted reports whether the client should
// receive a track; explicit is set if the preference comes from the client.
func (d *dataTracks) reconcile(tracks map[mesh.DataTrackID]publishedData, wanted func(t publishedData, preference dataPreference, explicit bool) bool) (changed bool) {
	ended := func(id mesh.DataTrackID) bool { _, exists := tracks[id]; return !exists }
	maps.DeleteFunc(d.preferences, func(id mesh.DataTrackID, _ dataPreference) bool { return ended(id) })
	before := len(d.subscriptions)
	maps.DeleteFunc(d.subscriptions, func(id mesh.DataTrackID, _ *dataSubscription) bool { return ended(id) })
	changed = len(d.subscriptions) < before
	for id, t := range tracks {
		preference, explicit := d.preferences[id]
		sub := d.subscriptions[id]
		switch {
		case !wanted(t, preference, explicit):
			changed = changed || sub != nil
			delete(d.subscriptions, id)
		case sub == nil && len(d.subscriptions) >= maxDataSubscriptions:
		case sub == nil:
			changed = true
			d.subscriptions[id] = &dataSubscription{handle: d.freeHandle(), minInterval: preference.minInterval}
		default:
			sub.minInterval = preference.minInterval
		}
	}
	return changed
}

// freeHandle returns an unused handle. Handles are assigned in ascending order, so that one is not reused while packets of its earlier track may
// still be in flight.
func (d *dataTracks) freeHandle() uint16 {
	for {
		d.lastHandle++
		used := d.lastHandle == 0
		for _, sub := range d.subscriptions {
			used = used || sub.handle == d.lastHandle
		}
		if !used {
			return d.lastHandle
		}
	}
}

// ---- requests of the client

// PublishData implements signal.Session.
func (s *Session) PublishData(p signal.PublishData) {
	s.postReady(func() {
		reason, why := s.checkPublishData(p)
		if reason != signal.RequestOK {
			if s.conn != nil {
				s.conn.SendDataRefused(p, reason, why)
			}
			return
		}
		track := mesh.DataTrack{
			ID: mesh.DataTrackID(mesh.NewID("DTR_")), Handle: uint16(p.Handle), Name: p.Name, Encryption: p.Encryption, Format: p.Format, // #nosec G115 -- checked
		}
		if err := s.checkRecord(func(p *mesh.Participant) { p.DataTracks = append(p.DataTracks, track) }); err != nil {
			if s.conn != nil {
				s.conn.SendDataRefused(p, signal.RequestLimitExceeded, err.Error())
			}
			return
		}
		s.record.DataTracks = append(slices.Clone(s.record.DataTracks), track)
		if s.conn != nil {
			s.conn.SendDataPublished(track)
		}
		s.publish()
		s.room.reconcileData()
	})
}

func (s *Session) checkPublishData(p signal.PublishData) (signal.RequestReason, string) {
	has := func(f func(mesh.DataTrack) bool) bool { return slices.ContainsFunc(s.record.DataTracks, f) }
	switch {
	case !s.record.Permission.CanPublishData:
		return signal.RequestNotAllowed, "this participant may not publish data"
	case p.Handle == 0 || p.Handle > 65535:
		return signal.RequestInvalidHandle, "handles must be from 1 to 65535"
	case p.Name == "" || len(p.Name) > mesh.MaxNameLength:
		return signal.RequestInvalidName, "names must have 1 to 256 bytes"
	case has(func(t mesh.DataTrack) bool { return uint32(t.Handle) == p.Handle }):
		return signal.RequestDuplicateHandle, "the handle is in use"
	case has(func(t mesh.DataTrack) bool { return t.Name == p.Name }):
		return signal.RequestDuplicateName, "the name is in use"
	case len(s.record.DataTracks) >= mesh.MaxDataTracks || len(p.Format) > maxDataFormat:
		return signal.RequestLimitExceeded, "too many data tracks, or the description is too long"
	}
	return signal.RequestOK, ""
}

// maxDataFormat limits the description of a track's frames, in bytes.
const maxDataFormat = 4096

// UnpublishData implements signal.Session.
func (s *Session) UnpublishData(handle uint32) {
	s.postReady(func() {
		i := slices.IndexFunc(s.record.DataTracks, func(t mesh.DataTrack) bool { return uint32(t.Handle) == handle })
		if i < 0 {
			if s.conn != nil {
				s.conn.SendDataUnknown(handle)
			}
			return
		}
		track := s.record.DataTracks[i]
		s.record.DataTracks = slices.Delete(slices.Clone(s.record.DataTracks), i, i+1)
		if s.conn != nil {
			s.conn.SendDataUnpublished(track)
		}
		s.publish()
		s.room.reconcileData()
	})
}

// dataPreference is a client's explicit choice for a data track: whether to receive it, and the frame rate.
type dataPreference struct {
	wanted      bool
	minInterval time.Duration // minimum time between two frames; 0 for all frames
}

// DataSubscription implements signal.Session.
func (s *Session) DataSubscription(updates []signal.DataSubscription) {
	s.postReady(func() {
		tracks := s.room.data().tracks
		for _, u := range updates {
			if _, there := tracks[u.Track]; !there {
				continue
			}
			w := dataPreference{wanted: u.Subscribe}
			if u.FPS > 0 {
				w.minInterval = time.Second / time.Duration(u.FPS)
			}
			s.dataTracks.preferences[u.Track] = w
		}
		s.reconcileData(tracks)
		s.announceDataTracks()
	})
}

// announceDataTracks sends the client its handles, and lists the tracks that it receives in its record.
func (s *Session) announceDataTracks() {
	var wanted []mesh.DataTrackID
	for id := range s.dataTracks.subscriptions {
		wanted = append(wanted, id)
	}
	slices.Sort(wanted)
	s.sendDataHandles()
	if !slices.Equal(wanted, s.record.DataWanted) {
		s.record.DataWanted = wanted
		s.publish()
	}
}

func (s *Session) sendDataHandles() {
	var handles []signal.DataHandle
	for id, d := range s.dataTracks.subscriptions {
		if t, ok := s.room.data().tracks[id]; ok {
			handles = append(handles, signal.DataHandle{Handle: d.handle, Track: id, Identity: t.publisher.Identity, Publisher: t.publisher.ID})
		}
	}
	if s.conn != nil {
		s.conn.SendDataHandles(handles)
	}
}

// ---- the room

// dataIndex contains the data tracks, from the records of the room's participants.
type dataIndex struct {
	tracks map[mesh.DataTrackID]publishedData
	nodes  map[mesh.DataTrackID]map[mesh.NodeID]bool // other nodes with subscribers
}

type publishedData struct {
	publisher mesh.Participant
	track     mesh.DataTrack
}

// data returns the index, and rebuilds it after records have changed.
func (r *Room) data() *dataIndex {
	if r.dataIndex != nil {
		return r.dataIndex
	}
	x := &dataIndex{map[mesh.DataTrackID]publishedData{}, map[mesh.DataTrackID]map[mesh.NodeID]bool{}}
	for p := range r.state.DataPublishers() {
		for _, t := range p.DataTracks {
			x.tracks[t.ID], x.nodes[t.ID] = publishedData{p, t}, map[mesh.NodeID]bool{}
			for node := range r.state.DataNodes(t.ID) {
				x.nodes[t.ID][node] = true
			}
		}
	}
	r.dataIndex = x
	return x
}

// reconcileData updates the data tracks that each client receives, if one has begun or ended.
func (r *Room) reconcileData() {
	tracks := r.data().tracks
	if maps.EqualFunc(tracks, r.dataTracks, func(a, b publishedData) bool { return a.publisher.ID == b.publisher.ID }) {
		return
	}
	r.dataTracks = tracks
	for _, s := range r.sessions {
		s.updateData()
	}
}

// updateData updates the data tracks that the client receives, and informs it if the set changed.
func (s *Session) updateData() {
	if s.reconcileData(s.room.data().tracks) {
		s.announceDataTracks()
	}
}

// reconcileData updates the data tracks that the client receives, and reports whether the set changed.
func (s *Session) reconcileData(tracks map[mesh.DataTrackID]publishedData) (changed bool) {
	all := s.req.AutoSubscribeData != nil && *s.req.AutoSubscribeData
	return s.dataTracks.reconcile(tracks, func(t publishedData, preference dataPreference, explicit bool) bool {
		if !explicit {
			preference.wanted = all && t.publisher.ID != s.record.ID
		}
		return preference.wanted && s.record.Permission.CanSubscribe && !s.record.Viewer()
	})
}

// forwardTrackPacket forwards a packet of a data track from its publisher.
func (s *Session) forwardTrackPacket(payload []byte) error {
	h, err := parseDataHeader(payload)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(s.record.DataTracks, func(t mesh.DataTrack) bool { return t.Handle == h.handle })
	if i < 0 || !s.record.Permission.CanPublishData {
		return errDataHandle
	}
	id := s.record.DataTracks[i].ID
	s.room.deliverTrackPacket(id, h.frame, payload)
	if nodes := s.room.data().nodes[id]; len(nodes) > 0 {
		s.room.handle.TrackData(id, payload, nodes)
	}
	return nil
}

// deliverTrackPacket sends a packet to the subscribers on this node, each with its own handle.
func (r *Room) deliverTrackPacket(id mesh.DataTrackID, frame uint16, payload []byte) {
	now := time.Now()
	for _, s := range r.sessions {
		d := s.dataTracks.subscriptions[id]
		if d == nil || s.endpoint == nil || !d.passes(frame, now) {
			continue
		}
		own := slices.Clone(payload)
		binary.BigEndian.PutUint16(own[2:], d.handle)
		if s.endpoint.SendTrackData(own) != nil {
			r.rooms.metrics.dataDrops.Inc()
		}
	}
}

// TrackData implements directory.Handler.
func (g *Registry) TrackData(room mesh.RoomName, from mesh.NodeID, id mesh.DataTrackID, payload []byte) {
	g.toRoom(room, func(r *Room) {
		h, err := parseDataHeader(payload)
		if t, ok := r.data().tracks[id]; err == nil && ok && t.publisher.Node == from {
			r.deliverTrackPacket(id, h.frame, payload)
		}
	})
}

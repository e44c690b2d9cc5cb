package api

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
)

// This file converts requests of the egress API. A field that is set and not served is refused by its name, also one of a later protocol.

func invalidField(field string, err error) error {
	return invalidArgument(fmt.Errorf("%s: %w", field, err))
}

// onlyFields refuses a message with other fields than the named ones. at is the message's path, with a dot at its end.
func onlyFields(m proto.Message, at, names string) error {
	allowed, message := strings.Fields(names), m.ProtoReflect()
	fields := message.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); message.Has(f) && !slices.Contains(allowed, string(f.Name())) {
			return unsupportedField(at+string(f.Name()), "this server's recorder cannot serve it")
		}
	}
	return nil
}

const composedFields = " webhooks preset advanced file stream segments file_outputs stream_outputs segment_outputs image_outputs"

// template says how a whole room is shown.
type template interface {
	GetLayout() string
	GetAudioOnly() bool
	GetVideoOnly() bool
	GetCustomBaseUrl() string
}

// wholeRoom returns a request without outputs. at is the path of the template's message.
func wholeRoom(m template, at string) (recording.Request, error) {
	q := recording.Request{Kind: recording.OfRoom, Job: compose.Job{Layout: m.GetLayout(), AudioOnly: m.GetAudioOnly(), VideoOnly: m.GetVideoOnly()}}
	switch err := compose.CheckLayout(q.Job.Layout); {
	case err != nil:
		return q, invalidField(at+"layout", err)
	case q.Job.AudioOnly && q.Job.VideoOnly:
		return q, invalidField(at+"video_only", errors.New("excludes audio_only"))
	case m.GetCustomBaseUrl() != "":
		return q, needsBrowser(at + "custom_base_url")
	}
	return q, nil
}

func roomRequest(m *livekit.RoomCompositeEgressRequest) (recording.Request, error) {
	q, err := wholeRoom(m, "")
	if err != nil {
		return q, err
	}
	if err := readMixing(&q, m.AudioMixing); err != nil {
		return q, err
	}
	err = readComposed(&q.Job, m, "room_name layout audio_only video_only audio_mixing")
	return q, err
}

func participantRequest(m *livekit.ParticipantEgressRequest) (recording.Request, error) {
	q := recording.Request{Kind: recording.OfParticipant, Screen: m.ScreenShare, Job: compose.Job{Layout: "single-speaker"}}
	var err error
	if q.Identity, err = mesh.ParseIdentity(m.Identity); err != nil {
		return q, invalidField("identity", err)
	}
	err = readComposed(&q.Job, m, "room_name identity screen_share")
	return q, err
}

func sourcesRequest(m *livekit.TrackCompositeEgressRequest) (recording.Request, error) {
	q := recording.Request{Kind: recording.OfSources, Job: compose.Job{Layout: "single-speaker", AudioOnly: m.VideoTrackId == "", VideoOnly: m.AudioTrackId == ""}}
	for _, id := range []string{m.AudioTrackId, m.VideoTrackId} {
		if id != "" {
			q.Sources = append(q.Sources, mesh.SourceID(id))
		}
	}
	if len(q.Sources) == 0 {
		return q, invalidField("audio_track_id", errors.New("is missing, and so is video_track_id"))
	}
	err := readComposed(&q.Job, m, "room_name audio_track_id video_track_id")
	return q, err
}

func sourceRequest(m *livekit.TrackEgressRequest) (recording.Request, error) {
	q := recording.Request{Kind: recording.OfSource, Sources: []mesh.SourceID{mesh.SourceID(m.TrackId)}}
	if err := onlyFields(m, "", "room_name webhooks track_id websocket_url file"); err != nil {
		return q, err
	}
	if m.TrackId == "" || m.GetFile() == nil && m.GetWebsocketUrl() == "" {
		return q, invalidArgument(errors.New("track_id is required, and so is file or websocket_url"))
	}
	if m.GetFile() == nil {
		o, err := streamOutput(m.GetWebsocketUrl(), livekit.StreamProtocol_WEBSOCKET, "websocket_url")
		q.Job.Outputs, q.Job.AudioOnly, q.Job.Verbatim = []compose.Output{o}, true, true
		return q, err
	}
	err := readOriginal(&q.Job, m.GetFile(), "file.")
	return q, err
}

// roomEgress returns the recordings that a room is to have from its start.
func roomEgress(room mesh.RoomName, m *livekit.RoomEgress) (all []recording.Request, err error) {
	switch {
	case !isEmptyMessage(m.GetRoomEgress().ProtoReflect()):
		return nil, unsupportedField("egress.room_egress", "Meridian records a room from its start by egress.room")
	case !isEmptyMessage(m.GetParticipantEgress().ProtoReflect()):
		return nil, unsupportedField("egress.participant_egress", "Meridian records each participant by egress.participant")
	case !isEmptyMessage(m.GetTrackEgress().ProtoReflect()):
		return nil, unsupportedField("egress.track_egress", "Meridian records each track by egress.tracks")
	}
	add := func(field string, q recording.Request, problem error) {
		q.Room = room
		if problem == nil {
			problem = recordingError(q.Validate())
		}
		if all = append(all, q); problem != nil && err == nil {
			e := asTwirpError(problem)
			err = twirpError(e.Code, "egress."+field+"."+e.Text)
		}
	}
	if !isEmptyMessage(m.GetRoom().ProtoReflect()) {
		q, problem := roomRequest(m.Room)
		problem = cmp.Or(problem, readWebhooks(&q, m.Room))
		add("room", q, problem)
	}
	if !isEmptyMessage(m.GetParticipant().ProtoReflect()) {
		q := recording.Request{Kind: recording.EachParticipant, Job: compose.Job{Layout: "single-speaker"}}
		problem := readComposed(&q.Job, m.Participant, "")
		add("participant", q, problem)
	}
	if !isEmptyMessage(m.GetTracks().ProtoReflect()) {
		q := recording.Request{Kind: recording.EachSource}
		problem := readOriginal(&q.Job, m.Tracks, "")
		if o := q.Job.Outputs; problem == nil && o[0].Path != "" && !strings.HasSuffix(o[0].Path, "/") && !strings.Contains(o[0].Path, "{track_id}") {
			ext := path.Ext(o[0].Path)
			o[0].Path = strings.TrimSuffix(o[0].Path, ext) + "-{track_id}" + ext // or all sources would have one file
		}
		add("tracks", q, problem)
	}
	return all, err
}

// RoomRecordings returns the recordings in the roomConfig of a token, which has been decoded before.
func RoomRecordings(room mesh.RoomName, roomConfig []byte) ([]recording.Request, error) {
	var c livekit.RoomConfiguration
	_ = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(roomConfig, &c)
	all, err := roomEgress(room, c.Egress)
	if err != nil {
		return nil, errors.New(asTwirpError(err).Text)
	}
	return all, nil
}

// composed is a request for files or streams that are encoded anew.
type composed interface {
	encoded
	GetFileOutputs() []*livekit.EncodedFileOutput
	GetSegmentOutputs() []*livekit.SegmentedFileOutput
}

// liveOutputs has the outputs that a room's rule for its participants lacks.
type liveOutputs interface {
	GetStreamOutputs() []*livekit.StreamOutput
	GetImageOutputs() []*livekit.ImageOutput
}

// singleOutputs has the deprecated fields for one output, which SDKs still set beside the lists.
type singleOutputs interface {
	GetFile() *livekit.EncodedFileOutput
	GetStream() *livekit.StreamOutput
	GetSegments() *livekit.SegmentedFileOutput
}

// readComposed sets the encoding and outputs of a job. fields are the other fields that the caller has read.
func readComposed(job *compose.Job, m composed, fields string) error {
	err := cmp.Or(onlyFields(m, "", fields+composedFields), readEncoding(job, m))
	files, segments := m.GetFileOutputs(), m.GetSegmentOutputs()
	var streams []*livekit.StreamOutput
	var images []*livekit.ImageOutput
	if live, ok := m.(liveOutputs); ok {
		streams, images = live.GetStreamOutputs(), live.GetImageOutputs()
	}
	if one, ok := m.(singleOutputs); ok {
		files, streams, segments = listOr(files, one.GetFile()), listOr(streams, one.GetStream()), listOr(segments, one.GetSegments())
	}
	for i, f := range files {
		err = cmp.Or(err, readFile(job, f, fmt.Sprintf("file_outputs[%d].", i), m.GetAdvanced()))
	}
	for i, s := range segments {
		err = cmp.Or(err, readSegments(job, s, fmt.Sprintf("segment_outputs[%d].", i)))
	}
	for i, s := range streams {
		err = cmp.Or(err, readStream(job, s, fmt.Sprintf("stream_outputs[%d].", i)))
	}
	for i, s := range images {
		err = cmp.Or(err, readImages(job, s, fmt.Sprintf("image_outputs[%d].", i)))
	}
	if err == nil && len(job.Outputs) == 0 && !job.AwaitsStreams {
		err = invalidField("file_outputs", errors.New("is missing: ask for a file, segments, a stream or images"))
	}
	return cmp.Or(err, applyCodecs(job.Outputs, m.GetAdvanced()))
}

func listOr[T any](list []*T, one *T) []*T {
	if len(list) > 0 || one == nil {
		return list
	}
	return []*T{one}
}

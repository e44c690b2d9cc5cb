package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// This file converts the request of StartEgress, which has one source and a list of outputs of any kind.

func needsBrowser(field string) error {
	return twirpError("unimplemented", field+": this server records without a browser, and so no web page: use one of its layouts, "+
		"or publish the page into the room as a screen share and record that")
}

func refuseWebEgress(context.Context, Rooms, mesh.Project, *livekit.WebEgressRequest) (*livekit.EgressInfo, error) {
	return nil, needsBrowser("url")
}

func unifiedRequest(m *livekit.StartEgressRequest) (q recording.Request, err error) {
	switch {
	case m.GetWeb() != nil:
		err = needsBrowser("web")
	case m.GetTemplate() != nil:
		q, err = wholeRoom(m.GetTemplate(), "template.")
		err = cmp.Or(err, onlyFields(m.GetTemplate(), "template.", "layout audio_only video_only"))
	case m.GetMedia() != nil:
		q, err = readMedia(m.GetMedia())
	default:
		err = invalidField("template", errors.New("is missing, and so is media"))
	}
	q.Unified = true
	if err = cmp.Or(err, onlyFields(m, "", "room_name webhooks template media preset advanced outputs storage"), checkStorage(m.Storage, "storage.")); err != nil {
		return q, err
	}
	if m.GetPreset() == livekit.EncodingOptionsPreset_PASSTHROUGH {
		return passthroughRequest(q, m)
	}
	err = readEncoding(&q.Job, m)
	for i, o := range m.Outputs {
		err = cmp.Or(err, readOutput(&q.Job, o, fmt.Sprintf("outputs[%d].", i), m))
	}
	if err == nil && len(m.Outputs) == 0 {
		err = invalidField("outputs", errors.New("is missing: ask for a file, segments, a stream or images"))
	}
	return q, cmp.Or(err, applyCodecs(q.Job.Outputs, m.GetAdvanced()))
}

func readMedia(m *livekit.MediaSource) (q recording.Request, err error) {
	q = recording.Request{Kind: recording.OfMedia, Job: compose.Job{Layout: "single-speaker"}}
	err = cmp.Or(onlyFields(m, "media.", "video_track_id participant_video audio"), onlyFields(m.GetAudio(), "media.audio.", "capture_all routes"),
		onlyFields(m.GetParticipantVideo(), "media.participant_video.", "identity prefer_screen_share"))
	if err != nil {
		return q, err
	}
	switch video := m.GetParticipantVideo(); {
	case video != nil:
		q.Screen = video.PreferScreenShare
		if q.Identity, err = mesh.ParseIdentity(video.Identity); err != nil {
			return q, invalidField("media.participant_video.identity", err)
		}
	case m.GetVideoTrackId() != "":
		q.Sources = []mesh.SourceID{mesh.SourceID(m.GetVideoTrackId())}
	default:
		q.Job.AudioOnly = true
	}
	q.Job.VideoOnly = !m.GetAudio().GetCaptureAll()
	if len(m.GetAudio().GetRoutes()) > maxSoundRoutes {
		return q, invalidField("media.audio.routes", fmt.Errorf("has more than %d", maxSoundRoutes))
	}
	for i, route := range m.GetAudio().GetRoutes() {
		sound, err := readRoute(route, fmt.Sprintf("media.audio.routes[%d]", i))
		if err != nil {
			return q, err
		}
		q.Sounds, q.Job.VideoOnly = append(q.Sounds, sound), q.Job.VideoOnly && sound.Exclude
	}
	if m.GetAudio().GetCaptureAll() {
		q.Sounds = append(q.Sounds, recording.SoundRoute{})
	}
	if q.Job.AudioOnly && q.Job.VideoOnly {
		return q, invalidField("media", errors.New("selects neither video nor audio"))
	}
	return q, nil
}

const (
	maxSoundRoutes = 64
	maxRouteBytes  = 1024 // of the texts of a route together
)

var soundChannels = map[livekit.AudioChannel]timeline.Channel{
	livekit.AudioChannel_AUDIO_CHANNEL_BOTH: "", livekit.AudioChannel_AUDIO_CHANNEL_LEFT: timeline.LeftChannel,
	livekit.AudioChannel_AUDIO_CHANNEL_RIGHT: timeline.RightChannel,
}

func readRoute(m *livekit.AudioRoute, field string) (recording.SoundRoute, error) {
	o := recording.SoundRoute{Source: mesh.SourceID(m.GetTrackId()), Identity: mesh.Identity(m.GetParticipantIdentity()), Name: m.GetTrackName()}
	if _, ok := m.GetMatch().(*livekit.AudioRoute_ParticipantKind); ok {
		if o.Kind = strings.ToLower(livekit.ParticipantInfo_Kind_name[int32(m.GetParticipantKind())]); o.Kind == "" {
			return o, unsupportedField(field+".participant_kind", "this server does not know it")
		}
	}
	channel, known := soundChannels[m.GetChannel()]
	switch {
	case o == recording.SoundRoute{}:
		return o, invalidField(field, errors.New("needs track_id, participant_identity, participant_kind or track_name"))
	case len(o.Source)+len(o.Identity)+len(o.Name) > maxRouteBytes:
		return o, invalidField(field, fmt.Errorf("has more than %d bytes", maxRouteBytes))
	case !known:
		return o, unsupportedField(field+".channel", "this server does not know it")
	}
	o.Exclude, o.Channel = m.GetExclude(), channel
	return o, onlyFields(m, field+".", "track_id participant_identity participant_kind track_name exclude channel")
}

// checkStorage names the problem of a storage where the request has it, and not at an output that uses it.
func checkStorage(m *livekit.StorageConfig, at string) error {
	return addStored(&compose.Job{}, compose.Output{}, m, at, "", nil)
}

// bucketOf returns the bucket of an output, or else that of its request. It is nil for the server's storage.
func bucketOf(m *livekit.Output, at string, request *livekit.StartEgressRequest) (*livekit.S3Upload, error) {
	err := cmp.Or(onlyFields(m, at, "file stream segments images storage"), checkStorage(m.GetStorage(), at+"storage."),
		onlyFields(m.GetFile(), at+"file.", "file_type filepath disable_manifest"))
	if m.GetStorage().GetS3() != nil && (m.GetStream() != nil || m.GetSegments().GetOutput() != nil || m.GetImages().GetOutput() != nil) {
		err = cmp.Or(err, invalidField(at+"storage", errors.New("is for files, segments and images that name no storage themselves")))
	}
	return cmp.Or(m.GetStorage().GetS3(), request.GetStorage().GetS3()), err
}

// readOutput puts the bucket into the output's own message, where the other methods have it.
func readOutput(job *compose.Job, m *livekit.Output, at string, request *livekit.StartEgressRequest) error {
	bucket, err := bucketOf(m, at, request)
	switch segments, images := m.GetSegments(), m.GetImages(); {
	case err != nil:
		return err
	case m.GetFile() != nil:
		file := &livekit.EncodedFileOutput{FileType: m.GetFile().FileType, Filepath: m.GetFile().Filepath, Output: &livekit.EncodedFileOutput_S3{S3: bucket}}
		return readFile(job, file, at+"file.", request.GetAdvanced())
	case m.GetStream() != nil:
		return readStream(job, m.GetStream(), at+"stream.")
	case segments != nil:
		if segments.Output == nil {
			segments.Output = &livekit.SegmentedFileOutput_S3{S3: bucket}
		}
		return readSegments(job, segments, at+"segments.")
	case images != nil:
		if images.Output == nil {
			images.Output = &livekit.ImageOutput_S3{S3: bucket}
		}
		return readImages(job, images, at+"images.")
	}
	return invalidField(at+"file", errors.New("is missing, and so are stream, segments and images"))
}

// passthroughRequest turns a request for media into one for its only track as it was published.
func passthroughRequest(media recording.Request, m *livekit.StartEgressRequest) (recording.Request, error) {
	q := recording.Request{Kind: recording.OfSource, Sources: media.Sources, Sounds: media.Sounds, Unified: true}
	q.Job.AudioOnly = media.Job.AudioOnly
	plain := media.Kind == recording.OfMedia && media.Identity == ""
	for _, o := range media.Sounds {
		q.Sources, plain = append(q.Sources, o.Source), plain && o.Source != "" && o == recording.SoundRoute{Source: o.Source}
	}
	if !plain || len(q.Sources) != 1 || len(m.Outputs) != 1 || m.Outputs[0].GetFile() == nil || m.Outputs[0].GetFile().FileType != 0 {
		return q, invalidField("preset", errors.New("PASSTHROUGH needs a media source with just one track ID, and one file output without a file_type"))
	}
	bucket, err := bucketOf(m.Outputs[0], "outputs[0].", m)
	file := &livekit.DirectFileOutput{Filepath: m.Outputs[0].GetFile().Filepath, Output: &livekit.DirectFileOutput_S3{S3: bucket}}
	err = cmp.Or(err, readOriginal(&q.Job, file, "outputs[0].file."))
	return q, err
}

// unifiedProto names what a request of StartEgress records.
func unifiedProto(q *recording.Request) *livekit.StartEgressRequest {
	out, media := &livekit.StartEgressRequest{RoomName: q.Room.Local()}, &livekit.MediaSource{}
	if q.Kind == recording.OfRoom {
		out.Source = &livekit.StartEgressRequest_Template{Template: &livekit.TemplateSource{Layout: q.Job.Layout, AudioOnly: q.Job.AudioOnly, VideoOnly: q.Job.VideoOnly}}
		return out
	}
	out.Source = &livekit.StartEgressRequest_Media{Media: media}
	if q.Kind == recording.OfSource {
		out.Encoding = &livekit.StartEgressRequest_Preset{Preset: livekit.EncodingOptionsPreset_PASSTHROUGH}
	}
	if q.Identity != "" {
		media.Video = &livekit.MediaSource_ParticipantVideo{ParticipantVideo: &livekit.ParticipantVideo{Identity: string(q.Identity), PreferScreenShare: q.Screen}}
	} else if len(q.Sources) > 0 && !q.Job.AudioOnly {
		media.Video = &livekit.MediaSource_VideoTrackId{VideoTrackId: string(q.Sources[0])}
	}
	for _, o := range q.Sounds {
		if media.Audio == nil {
			media.Audio = &livekit.AudioConfig{}
		}
		if o == (recording.SoundRoute{}) {
			media.Audio.CaptureAll = true
		} else {
			media.Audio.Routes = append(media.Audio.Routes, routeProto(o))
		}
	}
	return out
}

func routeProto(o recording.SoundRoute) *livekit.AudioRoute {
	out := &livekit.AudioRoute{TrackName: o.Name, Exclude: o.Exclude}
	for number, channel := range soundChannels {
		if channel == o.Channel {
			out.Channel = number
		}
	}
	switch {
	case o.Source != "":
		out.Match = &livekit.AudioRoute_TrackId{TrackId: string(o.Source)}
	case o.Identity != "":
		out.Match = &livekit.AudioRoute_ParticipantIdentity{ParticipantIdentity: string(o.Identity)}
	case o.Kind != "":
		out.Match = &livekit.AudioRoute_ParticipantKind{ParticipantKind: livekit.ParticipantInfo_Kind(livekit.ParticipantInfo_Kind_value[strings.ToUpper(o.Kind)])}
	}
	return out
}

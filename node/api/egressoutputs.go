package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
)

// This file converts the outputs of egress requests: files, segments, images and streams.

func readFile(job *compose.Job, m *livekit.EncodedFileOutput, at string, options *livekit.EncodingOptions) error {
	o := compose.Output{Format: compose.MP4, Path: m.GetFilepath()}
	switch kind, ext := m.GetFileType(), path.Ext(o.Path); {
	case kind == livekit.EncodedFileType_MP4:
	case kind == livekit.EncodedFileType_OGG:
		o.Format = compose.OGG
	case kind == livekit.EncodedFileType_MP3:
		o.Format = compose.MP3
	case kind != livekit.EncodedFileType_DEFAULT_FILETYPE:
		return unsupportedField(at+"file_type", "files are MP4, OGG, MP3, or WebM by their name")
	case ext == ".mp3" || ext != ".mp4" && job.AudioOnly && options.GetAudioCodec() == livekit.AudioCodec_AC_MP3:
		o.Format = compose.MP3
	case ext == ".webm" || options.GetVideoCodec() == livekit.VideoCodec_VP8:
		o.Format = compose.WebM
	case ext == ".ogg" || ext != ".mp4" && job.AudioOnly && options.GetAudioCodec() != livekit.AudioCodec_AAC:
		o.Format = compose.OGG
	}
	if job.VideoOnly && (o.Format == compose.OGG || o.Format == compose.MP3) {
		return invalidField(at+"file_type", fmt.Errorf("%s holds only sound, and the request has only video", o.Format))
	}
	return addStored(job, o, m, at, "file_type filepath", map[string]string{"filepath": o.Path})
}

var (
	segmentFormats = map[livekit.SegmentedFileProtocol]compose.Format{
		livekit.SegmentedFileProtocol_DEFAULT_SEGMENTED_FILE_PROTOCOL: compose.HLS, livekit.SegmentedFileProtocol_HLS_PROTOCOL: compose.HLS,
		livekit.SegmentedFileProtocol_HLS_FMP4_PROTOCOL: compose.FragmentedHLS,
	}
	segmentSuffixes = map[livekit.SegmentedFileSuffix]compose.Suffix{livekit.SegmentedFileSuffix_INDEX: "", livekit.SegmentedFileSuffix_TIMESTAMP: compose.TimeSuffix}
	imageSuffixes   = map[livekit.ImageFileSuffix]compose.Suffix{
		livekit.ImageFileSuffix_IMAGE_SUFFIX_INDEX: "", livekit.ImageFileSuffix_IMAGE_SUFFIX_TIMESTAMP: compose.TimeSuffix,
		livekit.ImageFileSuffix_IMAGE_SUFFIX_NONE_OVERWRITE: compose.NoSuffix,
	}
)

// readSegments puts a playlist without a folder into that of the segments, and the reverse.
func readSegments(job *compose.Job, m *livekit.SegmentedFileOutput, at string) error {
	suffix, known := segmentSuffixes[m.GetFilenameSuffix()]
	if !known {
		return unsupportedField(at+"filename_suffix", "this server does not know it")
	}
	format, known := segmentFormats[m.GetProtocol()]
	if !known {
		return unsupportedField(at+"protocol", "segments are MPEG-TS or fragmented MP4")
	}
	if format == compose.FragmentedHLS && suffix != "" {
		return unsupportedField(at+"filename_suffix", "segments of fragmented MP4 are numbered")
	}
	folder, _ := path.Split(m.GetPlaylistName())
	if folder == "" {
		folder, _ = path.Split(m.GetFilenamePrefix())
	}
	within := func(name string) string {
		if name == "" || strings.Contains(name, "/") {
			return name
		}
		return folder + name
	}
	o := compose.Output{
		Format: format, Path: within(cmp.Or(m.GetPlaylistName(), m.GetFilenamePrefix())), SegmentSeconds: int(min(m.GetSegmentDuration(), 1<<16)),
		SegmentPrefix: within(m.GetFilenamePrefix()), LivePlaylist: within(m.GetLivePlaylistName()), Suffix: suffix,
	}
	if strings.HasSuffix(o.SegmentPrefix, "/") {
		o.SegmentPrefix += "{room_name}-{time}"
	}
	return addStored(job, o, m, at, "protocol filename_prefix playlist_name live_playlist_name segment_duration filename_suffix",
		map[string]string{"playlist_name": m.GetPlaylistName(), "filename_prefix": m.GetFilenamePrefix(), "live_playlist_name": m.GetLivePlaylistName()})
}

func readImages(job *compose.Job, m *livekit.ImageOutput, at string) error {
	if job.AudioOnly {
		return invalidField(strings.TrimSuffix(at, "."), errors.New("needs video, and the request has only audio"))
	}
	suffix, known := imageSuffixes[m.GetFilenameSuffix()]
	if !known {
		return unsupportedField(at+"filename_suffix", "this server does not know it")
	}
	if c := m.GetImageCodec(); c != livekit.ImageCodec_IC_DEFAULT && c != livekit.ImageCodec_IC_JPEG {
		return unsupportedField(at+"image_codec", "images are JPEG")
	}
	o := compose.Output{
		Format: compose.JPEG, Path: m.GetFilenamePrefix(), Suffix: suffix,
		ImageSeconds: int(min(m.GetCaptureInterval(), 1<<30)), ImageWidth: int(m.GetWidth()), ImageHeight: int(m.GetHeight()),
	}
	return addStored(job, o, m, at, "capture_interval width height filename_prefix filename_suffix image_codec", map[string]string{"filename_prefix": o.Path})
}

// readStream lets a job wait for UpdateStream if the output has no URLs.
func readStream(job *compose.Job, m *livekit.StreamOutput, at string) error {
	if livekit.StreamProtocol_name[int32(m.GetProtocol())] == "" {
		return unsupportedField(at+"protocol", "this server does not know it")
	}
	outputs, err := streamOutputs(m.GetProtocol(), m.GetUrls(), at+"urls", m.GetDestinations(), at+"destinations")
	job.Outputs, job.AwaitsStreams = append(job.Outputs, outputs...), job.AwaitsStreams || len(outputs) == 0
	return cmp.Or(onlyFields(m, at, "protocol urls destinations"), err)
}

func streamOutputs(protocol livekit.StreamProtocol, urls []string, urlsAt string, named []*livekit.StreamDestination, namedAt string) (all []compose.Output, err error) {
	for i, url := range urls {
		o, problem := streamOutput(url, protocol, fmt.Sprintf("%s[%d]", urlsAt, i))
		all, err = append(all, o), cmp.Or(err, problem)
	}
	for i, d := range named {
		at := fmt.Sprintf("%s[%d].", namedAt, i)
		o, problem := streamOutput(d.GetUrl(), protocol, at+"url")
		o.StreamID = d.GetId()
		all, err = append(all, o), cmp.Or(err, problem, onlyFields(d, at, "id url"))
	}
	return all, err
}

// streamProtocols counts WHIP, for which LiveKit's protocol has no name, as RTMP.
var streamProtocols = map[compose.Format]livekit.StreamProtocol{
	compose.RTMP: livekit.StreamProtocol_RTMP, compose.WHIP: livekit.StreamProtocol_RTMP, compose.SRT: livekit.StreamProtocol_SRT,
	compose.WebSocket: livekit.StreamProtocol_WEBSOCKET,
}

func streamOutput(url string, protocol livekit.StreamProtocol, field string) (compose.Output, error) {
	o, err := compose.StreamTo(url)
	if err == nil && protocol != livekit.StreamProtocol_DEFAULT_PROTOCOL && protocol != streamProtocols[o.Format] {
		err = errors.New("is not of the protocol " + protocol.String())
	}
	if err != nil {
		return o, invalidField(field, err)
	}
	return o, nil
}

// streamUpdater is an optional part of Recordings.
type streamUpdater interface {
	UpdateStreams(ctx context.Context, id string, add []compose.Output, remove []string) (recording.Recording, error)
}

var _ streamUpdater = recording.Scope{}

func updateStream(ctx context.Context, rooms Rooms, in mesh.Project, m *livekit.UpdateStreamRequest) (*livekit.EgressInfo, error) {
	return withRecordings(ctx, rooms, in, func(all Recordings) (r recording.Recording, err error) {
		updater, ok := all.(streamUpdater)
		if !ok {
			return r, twirpError("unimplemented", "this server does not change the streams of a recording")
		}
		add, err := streamOutputs(livekit.StreamProtocol_DEFAULT_PROTOCOL, m.AddOutputUrls, "add_output_urls", m.AddDestinations, "add_destinations")
		if err != nil {
			return r, err
		}
		return updater.UpdateStreams(ctx, m.EgressId, add, m.RemoveOutputUrls)
	})
}

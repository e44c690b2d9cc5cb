package api

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// refusedEgressFields are refused wherever they stand. docs/apps/recording.md lists them for users.
const refusedEgressFields = `
	RoomCompositeEgressRequest.custom_base_url TemplateSource.custom_base_url StartEgressRequest.web
	MediaSource.videos MediaSource.data EncodedFileOutput.file_type=MCAP FileOutput.file_type=MCAP
	EncodingOptions.depth EncodingOptions.audio_quality
	RoomCompositeEgressRequest.preset=PASSTHROUGH ParticipantEgressRequest.preset=PASSTHROUGH TrackCompositeEgressRequest.preset=PASSTHROUGH
	AutoParticipantEgress.preset=PASSTHROUGH RoomEgress.room_egress RoomEgress.participant_egress RoomEgress.track_egress
	S3Upload.assume_role_arn S3Upload.assume_role_external_id S3Upload.proxy .gcp .azure .aliOSS`

// impliedEgressFields may change nothing, because the request is served so without them.
var impliedEgressFields = map[string]string{
	".disable_manifest":                         "no manifest is ever written",
	"SegmentedFileOutput.protocol=HLS_PROTOCOL": "the default protocol",
	"ImageOutput.image_codec=IC_JPEG":           "the only codec",
	"EncodingOptions.video_codec=H264_BASELINE": "the default profile",
	"EncodingOptions.audio_codec=AAC":           "the default of MP4",
	"EncodingOptions.audio_codec=OPUS":          "the default of OGG",
	".file_type=MP4":                            "the default with video",
	".file_type=OGG":                            "the default without video",
	"StreamOutput.protocol=RTMP":                "the URLs say so too",
	"StreamOutput.protocol=SRT":                 "the URLs say so too",
	"StreamOutput.protocol=WEBSOCKET":           "the URLs say so too",
	"RoomCompositeEgressRequest.file":           "SDKs repeat the first of file_outputs there",
	"TrackCompositeEgressRequest.file":          "SDKs repeat the first of file_outputs there",
	"RoomEgress.room.room_name":                 "it is the room that is created",
}

// leastEgressMessages are the least that is valid of each message. Others are valid when empty.
var leastEgressMessages = map[protoreflect.Name][]string{
	"StartEgressRequest": {
		`{"room_name":"r","template":{},"outputs":[{"file":{}}]}`,
		`{"room_name":"r","media":{"video_track_id":"TR_V"},"outputs":[{"file":{}}]}`,
	},
	"RoomCompositeEgressRequest":  {`{"room_name":"r","file_outputs":[{}]}`, `{"room_name":"r","audio_only":true,"file_outputs":[{}]}`},
	"ParticipantEgressRequest":    {`{"room_name":"r","identity":"ada","file_outputs":[{}]}`},
	"TrackCompositeEgressRequest": {`{"room_name":"r","audio_track_id":"TR_A","video_track_id":"TR_V","file_outputs":[{}]}`},
	"TrackEgressRequest":          {`{"room_name":"r","track_id":"TR_A","file":{"filepath":"first"}}`},
	"UpdateLayoutRequest":         {`{"egress_id":"EG_1","layout":"grid"}`},
	"UpdateStreamRequest":         {`{"egress_id":"EG_1"}`},
	"AutoParticipantEgress":       {`{"file_outputs":[{"filepath":"first"}]}`},
	"AutoTrackEgress":             {`{"filepath":"first"}`},
	"ParticipantEgressConfig":     {`{"outputs":[{"file":{"filepath":"first"}}]}`},
	"TrackEgressConfig":           {`{"outputs":[{"file":{"filepath":"first"}}]}`},
	"EncodedFileOutput":           {`{"filepath":"second"}`},
	"FileOutput":                  {`{"filepath":"third"}`},
	"SegmentedFileOutput":         {`{"playlist_name":"list"}`},
	"ImageOutput":                 {`{"filename_prefix":"image"}`},
	"Output":                      {`{"file":{"filepath":"second"}}`},
	"StreamDestination":           {`{"id":"one","url":"srt://h.invalid:9000"}`},
	"StorageConfig":               {`{"s3":{"bucket":"first","access_key":"a","secret":"s"}}`},
	"S3Upload":                    {`{"bucket":"second","access_key":"a","secret":"s"}`},
	"TemplateSource":              {`{"layout":"grid"}`},
	"MediaSource":                 {`{"video_track_id":"TR_W"}`},
	"ParticipantVideo":            {`{"identity":"ada"}`},
	"AudioConfig":                 {`{"routes":[{"track_id":"TR_A"}]}`},
	"AudioRoute":                  {`{"track_id":"TR_B"}`},
	"WebhookConfig":               {`{"url":"https://h.invalid/first"}`},
	"FilterParams":                {`{"exclude_events":["egress_updated"]}`},
	"TokenPagination":             {`{"token":"first"}`},
}

// sampleEgressValues are the values of fields for which "other" and 32 will not do.
var sampleEgressValues = map[protoreflect.Name]any{
	"layout": "speaker", "endpoint": "https://h.invalid", "tagging": "a=b", "content_disposition": "inline", "signing_key": testKey,
	"urls": "rtmp://h.invalid/app/key", "add_output_urls": "rtmp://h.invalid/app/key", "url": "https://h.invalid/other", "websocket_url": "wss://h.invalid",
	"include_events": "egress_ended", "exclude_events": "egress_started",
	"width": int32(640), "height": int32(360), "video_bitrate": int32(500), "audio_frequency": int32(44100), "framerate": int32(25),
}

// spiedRooms notes what reaches the service of recordings.
type spiedRooms struct {
	*recordedRooms
	got string
}

func (s *spiedRooms) Recordings() Recordings { return spiedRecordings{s.recordedRooms.Recordings(), s} }

type spiedRecordings struct {
	Recordings
	rooms *spiedRooms
}

func (s spiedRecordings) note(values ...any) (recording.Recording, error) {
	text, err := json.Marshal(values)
	s.rooms.got += string(text)
	return recording.Recording{}, err
}

func (s spiedRecordings) Start(_ context.Context, q recording.Request) (recording.Recording, error) {
	if err := q.Validate(); err != nil {
		return recording.Recording{}, err
	}
	return s.note(q)
}

func (s spiedRecordings) Stop(_ context.Context, id string) (recording.Recording, error) {
	return s.note(id)
}

func (s spiedRecordings) SetLayout(_ context.Context, id, layout string) (recording.Recording, error) {
	return s.note(id, layout)
}

func (s spiedRecordings) UpdateStreams(_ context.Context, id string, add []compose.Output, remove []string) (recording.Recording, error) {
	return s.note(id, add, remove)
}

func (s spiedRecordings) List(_ context.Context, q recording.Query) []recording.Recording {
	_, _ = s.note(q)
	return nil
}

// fieldWalk sets each field of a request in turn, and each value of an enumeration.
type fieldWalk struct {
	t *testing.T
	// send returns what reached the service, or else the refusal.
	send    func(proto.Message) (got, refusal string)
	refused map[string]bool // by Message.field; true while it has been accepted nowhere
}

// visit walks the fields of the message that find leads to.
func (w *fieldWalk) visit(root proto.Message, path string, find func(protoreflect.Message) protoreflect.Message) {
	before, refusal := w.send(root)
	require.Empty(w.t, refusal, path)
	fields := find(root.ProtoReflect()).Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		for label, value := range w.samples(find(root.ProtoReflect()), f) {
			changed := proto.Clone(root)
			setField(find(changed.ProtoReflect()), f, value)
			if proto.Equal(root, changed) {
				continue
			}
			at, key := fmt.Sprint(path, ".", f.Name(), label), fmt.Sprint(f.Parent().Name(), ".", f.Name(), label)
			got, refusal := w.send(changed)
			always, seen := w.refused[key]
			w.refused[key] = refusal != "" && (always || !seen)
			switch {
			case refusal != "":
				assert.Contains(w.t, refusal, string(f.Name()), "%s is refused, and not by its name", at)
			case got == before:
				assert.NotEmpty(w.t, impliedEgressFields[at]+impliedEgressFields[key]+impliedEgressFields[fmt.Sprint(".", f.Name(), label)], "%s is ignored", at)
			case f.Message() != nil && !f.IsMap():
				w.visit(changed, at, func(m protoreflect.Message) protoreflect.Message {
					if !f.IsList() {
						return find(m).Get(f).Message()
					}
					list := find(m).Get(f).List()
					return list.Get(list.Len() - 1).Message()
				})
			}
		}
	}
}

func setField(m protoreflect.Message, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case f.IsMap():
		m.Mutable(f).Map().Set(protoreflect.ValueOfString("key").MapKey(), v)
	case f.IsList():
		m.Mutable(f).List().Append(v)
	default:
		m.Set(f, v)
	}
}

func (w *fieldWalk) samples(m protoreflect.Message, f protoreflect.FieldDescriptor) map[string]protoreflect.Value {
	one := func(v any) map[string]protoreflect.Value {
		return map[string]protoreflect.Value{"": protoreflect.ValueOf(v)}
	}
	switch {
	case sampleEgressValues[f.Name()] != nil:
		return one(sampleEgressValues[f.Name()])
	case f.IsMap():
		return one("other")
	case f.Message() != nil:
		return one(leastMessages(w.t, f.Message())[0].ProtoReflect())
	case f.Enum() != nil:
		all := map[string]protoreflect.Value{}
		for i := 1; i < f.Enum().Values().Len(); i++ {
			v := f.Enum().Values().Get(i)
			all["="+string(v.Name())] = protoreflect.ValueOfEnum(v.Number())
		}
		return all
	case f.Kind() == protoreflect.BoolKind:
		return one(!m.Get(f).Bool())
	}
	return one(map[protoreflect.Kind]any{
		protoreflect.StringKind: "other", protoreflect.Int32Kind: int32(32), protoreflect.Uint32Kind: uint32(32), protoreflect.DoubleKind: 32.0,
	}[f.Kind()])
}

func leastMessages(t *testing.T, d protoreflect.MessageDescriptor) (all []proto.Message) {
	kind, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	require.NoError(t, err)
	texts := leastEgressMessages[d.Name()]
	if texts == nil {
		texts = []string{"{}"}
	}
	for _, text := range texts {
		m := kind.New().Interface()
		require.NoError(t, protojson.Unmarshal([]byte(text), m))
		all = append(all, m)
	}
	return all
}

// Each field of each egress request changes what the service of recordings is asked, or is refused by its name. A field or a value
// that a later protocol brings fails here until it is served or listed.
func TestEveryEgressFieldIsDoneOrRefused(t *testing.T) {
	s, rooms, bearer := newStub(), &spiedRooms{recordedRooms: &recordedRooms{}}, bearerOf(t, backendGrant)
	s.rooms = rooms
	a, _ := newTestAPI(t, s, nil)
	post := func(path string, m proto.Message) (got, refusal string) {
		rooms.got = ""
		if w := request(a, http.MethodPost, path, protojson.Format(m), bearer); w.Code != http.StatusOK {
			return "", w.Body.String()
		}
		return rooms.got, ""
	}
	w := &fieldWalk{t: t, refused: map[string]bool{}}
	whole := func(m protoreflect.Message) protoreflect.Message { return m }
	methods := livekit.File_livekit_egress_proto.Services().ByName("Egress").Methods()
	for i := range methods.Len() {
		method := methods.Get(i)
		w.send = func(m proto.Message) (string, string) { return post(egressPath+string(method.Name()), m) }
		for _, m := range leastMessages(t, method.Input()) {
			if method.Name() == "StartWebEgress" {
				_, refusal := w.send(m)
				require.Contains(t, refusal, "without a browser")
				continue
			}
			w.visit(m, string(method.Input().Name()), whole)
		}
	}
	w.send = func(m proto.Message) (string, string) {
		return post("/twirp/livekit.RoomService/CreateRoom", &livekit.CreateRoomRequest{Name: "r", Egress: m.(*livekit.RoomEgress)})
	}
	w.visit(&livekit.RoomEgress{}, "RoomEgress", whole)

	listed := strings.Fields(refusedEgressFields)
	for _, key := range slices.Sorted(maps.Keys(w.refused)) {
		_, field, _ := strings.Cut(key, ".")
		assert.Equal(t, slices.Contains(listed, key) || slices.Contains(listed, "."+field), w.refused[key], "whether %s is always refused", key)
	}
}

func TestStartEgress(t *testing.T) {
	a, _, rooms := recordingAPI(t)
	start := func(body string) (recording.Request, *livekit.EgressInfo) {
		w := request(a, http.MethodPost, egressPath+"StartEgress", `{"room_name":"r",`+body+`}`, bearerOf(t, backendGrant))
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		var info livekit.EgressInfo
		require.NoError(t, protojson.Unmarshal(w.Body.Bytes(), &info))
		return rooms.started[len(rooms.started)-1], &info
	}
	const media = `{"participant_video":{"identity":"ada"},"audio":{"capture_all":true,"routes":[{"participant_kind":"AGENT","channel":"AUDIO_CHANNEL_LEFT"}]}}`
	q, info := start(`"media":` + media + `,"storage":{"s3":{"bucket":"all","access_key":"a","secret":"s"}},"outputs":[{"file":{}},
		{"images":{"filename_prefix":"p"},"storage":{"s3":{"bucket":"own","access_key":"a","secret":"s"}}},
		{"stream":{"destinations":[{"id":"tv","url":"srt://h.invalid:1"}]}}]`)
	require.Equal(t, []recording.SoundRoute{{Kind: "agent", Channel: timeline.LeftChannel}, {}}, q.Sounds)
	require.Equal(t, []string{"all", "own"}, []string{q.Job.Outputs[0].Store.S3.Bucket, q.Job.Outputs[1].Store.S3.Bucket})
	var asked livekit.MediaSource
	require.NoError(t, protojson.Unmarshal([]byte(media), &asked))
	require.True(t, proto.Equal(&asked, info.GetEgress().GetMedia()), "%v", info)
	require.Equal(t, []string{"p", "tv"}, []string{info.ImageResults[0].FilenamePrefix, info.StreamResults[0].Id})

	q, info = start(`"media":{"audio":{"routes":[{"track_id":"TR_A"}]}},"preset":"PASSTHROUGH","outputs":[{"file":{"filepath":"a.ogg"}}]`)
	require.Equal(t, "source [TR_A] original", fmt.Sprint(q.Kind, " ", q.Sources, " ", q.Job.Outputs[0].Format))
	require.Nil(t, info.GetEgress().GetMedia().GetVideo())
	require.Equal(t, "TR_A", info.GetEgress().GetMedia().GetAudio().Routes[0].GetTrackId())
}

func TestStreamResults(t *testing.T) {
	at := func(s int64) time.Time { return time.Unix(0, s) }
	r := recording.Recording{State: recording.Active, StartedAt: at(1), Results: []compose.Result{{}, {Redials: 2, RedialedAt: at(5)}}}
	r.Request.Job.Outputs = []compose.Output{{Format: compose.RTMP, RemovedAt: at(3)}, {Format: compose.SRT, AddedAt: at(2)}}
	var got []string
	for _, s := range egressProto(&r).StreamResults {
		got = append(got, fmt.Sprint(s.Status, s.StartedAt, s.EndedAt, s.Retries, s.LastRetryAt))
	}
	require.Equal(t, []string{"FINISHED 1 3 0 0", "ACTIVE 2 0 2 5"}, got)
}

package description

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
)

// VideoCodecs are the supported codecs with the payload types in the node's own offers; answers use the client's
// payload types. The RTX payload type of each is the next number. A client sends the codec it announced, or VP8 if it
// announced none.
var VideoCodecs = []struct {
	PayloadType uint8
	MIME, FMTP  string
}{
	{96, "video/VP8", ""},
	{98, "video/VP9", "profile-id=0"},
	{102, "video/H264", "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"},
	{104, "video/H264", "level-asymmetry-allowed=1;packetization-mode=0;profile-level-id=42e01f"},
	{45, "video/AV1", ""},
	{106, "video/H265", "level-id=180;profile-id=1;tier-flag=0;tx-mode=SRST"},
}

// MimeOpus is the MIME type of Opus.
const MimeOpus = "audio/opus"

// MimeNoise is the MIME type of comfort noise (RFC 3389), and NoisePayloadType its static payload type at 8 kHz. The node only sends it.
const (
	MimeNoise        = "audio/CN"
	NoisePayloadType = 13
)

// RemoveNoise removes comfort noise from an m-line on which a client sends. With G.711 it would send that in its pauses.
func RemoveNoise(m *sdp.MediaDescription) {
	if i := slices.Index(m.MediaName.Formats, strconv.Itoa(NoisePayloadType)); i >= 0 && len(m.MediaName.Formats) > 1 {
		keepFormats(m, slices.Delete(m.MediaName.Formats, i, i+1))
	}
}

// PhoneCodecs are the codecs of telephones beside Opus (ITU-T G.711), with their static payload types (RFC 3551 §6). A description may
// name these payload types without an rtpmap.
var PhoneCodecs = []struct {
	PayloadType uint8
	MIME        string
}{{0, "audio/PCMU"}, {8, "audio/PCMA"}}

// ChooseCodec puts a codec first on an m-line of an answer, if the client offers it: clients send the first one. It
// removes the dependency descriptor for codecs whose payload describes its own layers.
func ChooseCodec(m *sdp.MediaDescription, mime string) {
	_, name, _ := strings.Cut(mime, "/")
	for _, a := range m.Attributes {
		pt, codec, _ := strings.Cut(a.Value, " ")
		codec, _, _ = strings.Cut(codec, "/")
		i := slices.Index(m.MediaName.Formats, pt)
		if a.Key != "rtpmap" || !strings.EqualFold(codec, name) || i < 0 {
			continue
		}
		m.MediaName.Formats = slices.Insert(slices.Delete(m.MediaName.Formats, i, i+1), 0, pt)
		break
	}
	if layers.HasSpatialLayers(mime) {
		return
	}
	m.Attributes = slices.DeleteFunc(m.Attributes, func(a sdp.Attribute) bool {
		return a.Key == "extmap" && strings.HasSuffix(a.Value, rtpstream.DependencyDescriptorURI)
	})
}

// SameFormat reports whether the parameters of two formats of a codec are compatible. H.264 has packetization modes
// that are not (RFC 6184 §8.1).
func SameFormat(mime, ours, theirs string) bool {
	if !strings.EqualFold(mime, "video/H264") {
		return true
	}
	return packetizationMode(ours) == packetizationMode(theirs)
}

func packetizationMode(fmtp string) int {
	for parameter := range strings.SplitSeq(fmtp, ";") {
		if key, value, _ := strings.Cut(strings.TrimSpace(parameter), "="); key == "packetization-mode" {
			n, _ := strconv.Atoi(value) // an invalid value counts as the default, 0
			return n
		}
	}
	return 0
}

// OpusPayloadType is the payload type in the node's offers; answers use the client's.
const OpusPayloadType = 111

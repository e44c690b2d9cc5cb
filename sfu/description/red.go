package description

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file negotiates redundant audio (RED, RFC 2198), which package media forwards. Blocks name their codec by payload type, so
// RED is negotiated only where Opus has its usual payload type.

// REDPayloadType is the payload type in the node's offers; answers use the client's.
const REDPayloadType = 63

// MimeRED is the MIME type of redundant audio.
const MimeRED = "audio/red"

// REDFormat is the format of the redundant blocks: Opus in both.
const REDFormat = "111/111"

// SendsRED reports whether a publisher should send a source with redundancy. Frames with end-to-end encryption have
// none, as the primary block could not be separated for other clients. Only Opus has any.
func SendsRED(src mesh.Source) bool {
	return !src.DisableRED && src.Encryption == mesh.EncryptionNone && (src.MIMEType == "" || strings.EqualFold(src.MIMEType, MimeOpus))
}

// ChooseRED puts RED first on an m-line of an answer if wanted, and removes it otherwise.
func ChooseRED(m *sdp.MediaDescription, wanted bool) {
	format, name := "", ""
	for _, a := range m.Attributes {
		pt, value, _ := strings.Cut(a.Value, " ")
		if a.Key == "rtpmap" && strings.HasPrefix(strings.ToLower(value), "red/48000") {
			format = pt
		}
		if a.Key == "rtpmap" && pt == strconv.Itoa(OpusPayloadType) {
			name, _, _ = strings.Cut(strings.ToLower(value), "/")
		}
	}
	i := slices.Index(m.MediaName.Formats, format)
	if i < 0 || len(m.MediaName.Formats) == 1 {
		return
	}
	m.MediaName.Formats = slices.Delete(m.MediaName.Formats, i, i+1)
	if wanted && name == "opus" && slices.Contains(m.Attributes, sdp.Attribute{Key: "fmtp", Value: format + " " + REDFormat}) {
		m.MediaName.Formats = slices.Insert(m.MediaName.Formats, 0, format)
		return
	}
	m.Attributes = slices.DeleteFunc(m.Attributes, func(a sdp.Attribute) bool {
		pt, _, _ := strings.Cut(a.Value, " ")
		return pt == format && (a.Key == "rtpmap" || a.Key == "fmtp" || a.Key == "rtcp-fb")
	})
}

// leadingRED returns the payload types of RED and of the codec in it, if RED is the first format of an m-line.
// Otherwise red is 0.
func leadingRED(m *sdp.MediaDescription) (red uint8, holds string) {
	first := m.MediaName.Formats[0]
	if m.MediaName.Media != "audio" || !slices.Contains(m.Attributes, sdp.Attribute{Key: "fmtp", Value: first + " " + REDFormat}) {
		return 0, first
	}
	n, _ := strconv.ParseUint(first, 10, 7) // our own text
	return uint8(n), strconv.Itoa(OpusPayloadType)
}

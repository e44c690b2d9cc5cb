package description

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
)

// This file removes from a client's description what the node would refuse anyway. Browsers offer some thirty formats on
// each m-line of video, and Pion reads all lines of an m-line again for each of its formats: an offer with six m-lines
// took 20 ms, while the client waited for the answer.

// usefulNames are the codecs of the node, in lower case, without RTX.
var usefulNames = func() map[string]bool {
	out := maps.Clone(audioNames)
	for _, mime := range videoMIMEs() {
		out[codecName(mime)] = true
	}
	return out
}()

// codecName returns the name in a MIME type, in lower case.
func codecName(mime string) string {
	_, name, _ := strings.Cut(strings.ToLower(mime), "/")
	return name
}

func videoMIMEs() (out []string) {
	for _, c := range VideoCodecs {
		out = append(out, c.MIME)
	}
	return out
}

// offeredFormat is what an m-line says about one of its payload types.
type offeredFormat struct{ name, fmtp string }

// offeredFormats returns the formats of an m-line by payload type.
func offeredFormats(m *sdp.MediaDescription) map[string]offeredFormat {
	formats := map[string]offeredFormat{}
	if m.MediaName.Media == "audio" {
		for _, c := range PhoneCodecs {
			formats[strconv.Itoa(int(c.PayloadType))] = offeredFormat{name: codecName(c.MIME)}
		}
	}
	for _, a := range m.Attributes {
		pt, value, _ := strings.Cut(a.Value, " ")
		f := formats[pt]
		switch a.Key {
		case "rtpmap":
			name, _, _ := strings.Cut(value, "/")
			f.name = strings.ToLower(name)
		case "fmtp":
			f.fmtp = value
		default:
			continue
		}
		formats[pt] = f
	}
	return formats
}

// preferredCodec returns the MIME type of the first format with a codec of the node.
func preferredCodec(m *sdp.MediaDescription) string {
	formats := offeredFormats(m)
	for _, pt := range m.MediaName.Formats {
		for _, mime := range supportedMIMEs {
			if kind, _, _ := strings.Cut(mime, "/"); kind == m.MediaName.Media && codecName(mime) == formats[pt].name {
				return mime
			}
		}
	}
	return ""
}

// supportedMIMEs returns all codecs but those that only protect others.
var supportedMIMEs = func() []string {
	out := append(videoMIMEs(), MimeOpus)
	for _, c := range PhoneCodecs {
		out = append(out, c.MIME)
	}
	return out
}()

// removeUselessFormats removes the formats of an m-line for which the node has no codec, and other profiles of a codec
// where one of the node's is among them. It reports whether it changed anything. An m-line without a useful format
// remains as it is.
func removeUselessFormats(m *sdp.MediaDescription) bool {
	if m.MediaName.Media != "audio" && m.MediaName.Media != "video" {
		return false
	}
	formats := offeredFormats(m)
	ours := map[string]bool{} // names of codecs with a profile of the node
	for _, f := range formats {
		ours[f.name] = ours[f.name] || f.hasOurProfile()
	}
	useful := func(pt string) bool {
		f := formats[pt]
		if f.name == codecName(MimeNoise) && (pt != strconv.Itoa(NoisePayloadType) || !ours[codecName(MimeOpus)]) {
			return false
		}
		return usefulNames[f.name] && (m.MediaName.Media == "audio") == audioNames[f.name] && (f.hasOurProfile() || !ours[f.name])
	}
	kept := slices.DeleteFunc(slices.Clone(m.MediaName.Formats), func(pt string) bool {
		if repaired, ok := strings.CutPrefix(formats[pt].fmtp, "apt="); ok && formats[pt].name == "rtx" {
			pt = repaired
		}
		return !useful(pt)
	})
	if len(kept) == 0 || len(kept) == len(m.MediaName.Formats) {
		return false
	}
	keepFormats(m, kept)
	return true
}

// KeepFirstFormat removes all formats but the first, and those that protect it, so that a client can send no other codec.
func KeepFirstFormat(m *sdp.MediaDescription) {
	formats, first := offeredFormats(m), m.MediaName.Formats[0]
	keepFormats(m, slices.DeleteFunc(slices.Clone(m.MediaName.Formats), func(pt string) bool {
		f := formats[pt]
		return pt != first && f.fmtp != "apt="+first && (f.name != codecName(MimeRED) || formats[first].name != codecName(MimeOpus))
	}))
}

// keepFormats removes the other formats of an m-line and what is said about them.
func keepFormats(m *sdp.MediaDescription, kept []string) {
	m.MediaName.Formats = kept
	m.Attributes = slices.DeleteFunc(m.Attributes, func(a sdp.Attribute) bool {
		if a.Key != "rtpmap" && a.Key != "fmtp" && a.Key != "rtcp-fb" {
			return false
		}
		pt, _, _ := strings.Cut(a.Value, " ")
		return pt != "*" && !slices.Contains(kept, pt)
	})
}

// audioNames are the useful codecs of audio.
var audioNames = func() map[string]bool {
	out := map[string]bool{codecName(MimeOpus): true, codecName(MimeRED): true, codecName(MimeNoise): true}
	for _, c := range PhoneCodecs {
		out[codecName(c.MIME)] = true
	}
	return out
}()

// hasOurProfile reports whether the format has a profile that the node offers as well.
func (f offeredFormat) hasOurProfile() bool {
	for _, c := range VideoCodecs {
		if _, name, _ := strings.Cut(c.MIME, "/"); !strings.EqualFold(name, f.name) {
			continue
		}
		switch c.MIME {
		case "video/H264": // the level may differ (RFC 6184 §8.1)
			ours, theirs := parameter(c.FMTP, "profile-level-id", ""), parameter(f.fmtp, "profile-level-id", "420010")
			if packetizationMode(c.FMTP) == packetizationMode(f.fmtp) && len(theirs) == 6 && strings.EqualFold(ours[:4], theirs[:4]) {
				return true
			}
		case "video/VP9":
			return parameter(f.fmtp, "profile-id", "0") == "0"
		case "video/AV1":
			return parameter(f.fmtp, "profile", "0") == "0"
		case "video/H265":
			return parameter(f.fmtp, "profile-id", "1") == "1"
		default:
			return true
		}
	}
	return audioNames[f.name]
}

// parameter returns the value of a format parameter, or what stands for it without one.
func parameter(fmtp, name, without string) string {
	for p := range strings.SplitSeq(fmtp, ";") {
		if key, value, _ := strings.Cut(strings.TrimSpace(p), "="); strings.EqualFold(key, name) {
			return strings.TrimSpace(value)
		}
	}
	return without
}

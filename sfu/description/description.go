package description

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/media"
)

// Bounds on a client's session description.
const (
	MaxBytes    = 512 << 10
	maxSections = 512

	MaxTransceivers = 4 * maxSections // clients may reuse m-lines (RFC 8829 §5.2.2), but Pion keeps the old transceivers

	// Per m-line. Browsers use up to 60 formats, 400 attributes, and five feedback types for a format. Pion's time
	// grows with formats times attributes, and with the square of the feedback types.
	maxFormats    = 128
	maxAttributes = 1024
	maxFeedback   = 32
)

// Section has the relevant parts of an m-line.
type Section struct {
	MID, Media, Direction string
	Track                 string // track ID of the msid (RFC 8830)
	Codec                 string // MIME type of the first format that the node supports; empty without one
	Rejected              bool
	Ssrcs                 []media.DeclaredSSRC

	tagged bool // first of the BUNDLE group
}

// declaredSSRCs returns the streams that an m-line declares.
func declaredSSRCs(m *sdp.MediaDescription, mid string) (out []media.DeclaredSSRC) {
	repair := map[string]bool{}
	for _, a := range m.Attributes {
		if f := strings.Fields(a.Value); a.Key == "ssrc-group" && len(f) == 3 && f[0] == "FID" {
			repair[f[2]] = true
		}
	}
	for _, a := range m.Attributes {
		text, _, _ := strings.Cut(a.Value, " ")
		ssrc, err := strconv.ParseUint(text, 10, 32)
		if a.Key != "ssrc" || err != nil || slices.ContainsFunc(out, func(d media.DeclaredSSRC) bool { return d.SSRC == uint32(ssrc) }) {
			continue
		}
		if len(out) == 2*rtpstream.MaxEncodings {
			break
		}
		out = append(out, media.DeclaredSSRC{SSRC: uint32(ssrc), MID: mid, Repair: repair[text]})
	}
	return out
}

// Kind returns whether an m-line is for audio or video, or 0.
func (s Section) Kind() mesh.MediaKind {
	switch s.Media {
	case "audio":
		return mesh.Audio
	case "video":
		return mesh.Video
	}
	return 0
}

// Sends reports whether the author of the description sends media on the m-line.
func (s Section) Sends() bool { return s.Direction == "sendonly" || s.Direction == "sendrecv" }

// Receives reports whether the author of the description receives media on the m-line.
func (s Section) Receives() bool { return s.Direction == "recvonly" || s.Direction == "sendrecv" }

// ErrInvalid is the reason for which a client's description is refused.
var ErrInvalid = errors.New("sfu: invalid session description")

// Remote is a client's description after validation.
type Remote struct {
	Sections   []Section
	Text       string   // the SDP for Pion
	Candidates []string // removed from text
	Passive    bool     // the client can only be the DTLS server (RFC 8842 §5.3)
}

// Parse validates a client's description as far as Pion relies on it, because Pion cannot undo a description that
// it has accepted in part.
func Parse(text string) (Remote, error) {
	if len(text) > MaxBytes {
		return Remote{}, fmt.Errorf("%w: %d bytes", ErrInvalid, len(text))
	}
	var d sdp.SessionDescription
	if err := d.UnmarshalString(text); err != nil {
		return Remote{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	candidates, changed := takeCandidates(&d)
	sections, err := checkRemote(&d)
	if err != nil {
		return Remote{}, err
	}
	tag := bundleTag(&d)
	for i, m := range d.MediaDescriptions {
		changed = keepOneSSRC(m) || changed
		changed = removeRepeatedRIDs(m) || changed
		changed = removeUselessFormats(m) || changed
		sections[i].Ssrcs = declaredSSRCs(m, sections[i].MID)
		sections[i].Codec = preferredCodec(m)
		sections[i].tagged = sections[i].MID == tag
	}
	if !changed {
		return Remote{sections, text, nil, isPassive(&d)}, nil
	}
	out, err := d.Marshal()
	if err != nil {
		return Remote{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return Remote{sections, string(out), candidates, isPassive(&d)}, nil
}

// isPassive reads the first setup attribute of an m-line, or else that of the session.
func isPassive(d *sdp.SessionDescription) bool {
	for _, m := range d.MediaDescriptions {
		if role, ok := m.Attribute("setup"); ok {
			return role == "passive"
		}
	}
	role, _ := d.Attribute("setup")
	return role == "passive"
}

// keepOneSSRC keeps one stream and its RTX stream on an m-line that declares several by SSRC. That is the simulcast
// format from before RIDs, which Pion rejects as Plan B. It reports whether it changed anything.
func keepOneSSRC(m *sdp.MediaDescription) bool {
	repair := map[string]string{} // RTX SSRC → original SSRC
	first, several := "", false
	for _, a := range m.Attributes {
		if f := strings.Fields(a.Value); a.Key == "ssrc-group" && len(f) == 3 && f[0] == "FID" {
			repair[f[2]] = f[1]
		}
	}
	for _, a := range m.Attributes {
		ssrc, _, _ := strings.Cut(a.Value, " ")
		switch {
		case a.Key == "rid":
			return false
		case a.Key != "ssrc" || repair[ssrc] != "" || ssrc == first:
		case first == "":
			first = ssrc
		default:
			several = true
		}
	}
	if !several {
		return false
	}
	m.Attributes = slices.DeleteFunc(m.Attributes, func(a sdp.Attribute) bool {
		ssrc, _, _ := strings.Cut(a.Value, " ")
		if a.Key == "ssrc" {
			return ssrc != first && repair[ssrc] != first
		}
		f := strings.Fields(a.Value)
		return a.Key == "ssrc-group" && (len(f) != 3 || f[0] != "FID" || f[1] != first)
	})
	return true
}

func checkRemote(d *sdp.SessionDescription) ([]Section, error) {
	if len(d.MediaDescriptions) == 0 || len(d.MediaDescriptions) > maxSections {
		return nil, fmt.Errorf("%w: %d media sections", ErrInvalid, len(d.MediaDescriptions))
	}
	_, ufrag := d.Attribute("ice-ufrag")
	_, password := d.Attribute("ice-pwd")
	_, fingerprint := d.Attribute("fingerprint")
	seen := map[string]bool{}
	out := make([]Section, 0, len(d.MediaDescriptions))
	for _, m := range d.MediaDescriptions {
		if len(m.MediaName.Formats) > maxFormats || len(m.Attributes) > maxAttributes {
			return nil, fmt.Errorf("%w: %d formats and %d attributes on an m-line", ErrInvalid, len(m.MediaName.Formats), len(m.Attributes))
		}
		s, feedback := Section{Media: m.MediaName.Media, Rejected: m.MediaName.Port.Value == 0}, map[string]int{}
		for _, a := range m.Attributes {
			switch a.Key {
			case "mid":
				s.MID = a.Value
			case "sendonly", "recvonly", "sendrecv", "inactive":
				s.Direction = a.Key
			case "msid":
				if _, track, ok := strings.Cut(a.Value, " "); ok {
					s.Track = track
				}
			case "ssrc":
				if _, msid, ok := strings.Cut(a.Value, " msid:"); ok && s.Track == "" {
					_, s.Track, _ = strings.Cut(msid, " ")
				}
			case "ice-ufrag":
				ufrag = true
			case "ice-pwd":
				password = true
			case "fingerprint":
				fingerprint = true
			case "extmap":
				id, _, _ := strings.Cut(strings.Split(a.Value, " ")[0], "/")
				if n, err := strconv.ParseUint(id, 10, 8); err != nil || n == 0 {
					return nil, fmt.Errorf("%w: header extension %q", ErrInvalid, a.Value)
				}
			case "bundle-only":
				s.Rejected = false
			case "rtcp-fb":
				format, _, _ := strings.Cut(a.Value, " ")
				if feedback[format]++; feedback[format] > maxFeedback {
					return nil, fmt.Errorf("%w: too many kinds of feedback for format %q", ErrInvalid, format)
				}
			}
		}
		if s.MID == "" || len(s.MID) > 64 || seen[s.MID] {
			return nil, fmt.Errorf("%w: media section with MID %q", ErrInvalid, s.MID)
		}
		seen[s.MID] = true
		out = append(out, s)
	}
	if !ufrag || !password || !fingerprint {
		return nil, fmt.Errorf("%w: ICE credentials or fingerprint missing", ErrInvalid)
	}
	return out, nil
}

// Negotiated is what the node's answer says about an m-line on which the client sends.
type Negotiated struct {
	MID, Mime, Fmtp string
	ClockRate       uint32
	RED             uint8    // RED payload type; 0 without
	Rids            []string // from the lowest to the highest encoding; empty with a single one
	Offered         []string // the same in the client's order
	Extensions      []mesh.HeaderExtension
	Repairs         map[uint8]uint8 // RTX payload type → original payload type
}

// ReadAnswer returns what the node's answer agreed to, by MID. Rejected m-lines are omitted.
func ReadAnswer(d *sdp.SessionDescription) map[string]Negotiated {
	out := map[string]Negotiated{}
	for _, m := range d.MediaDescriptions {
		if m.MediaName.Port.Value == 0 || len(m.MediaName.Formats) == 0 {
			continue
		}
		red, format := leadingRED(m)
		n := Negotiated{RED: red, Repairs: map[uint8]uint8{}}
		for _, a := range m.Attributes {
			value, rest, _ := strings.Cut(a.Value, " ")
			switch a.Key {
			case "mid":
				n.MID = a.Value
			case "rtpmap":
				if name, clock, ok := strings.Cut(rest, "/"); ok && value == format {
					clock, _, _ = strings.Cut(clock, "/")
					rate, _ := strconv.ParseUint(clock, 10, 32) // our own text
					n.Mime, n.ClockRate = m.MediaName.Media+"/"+name, uint32(rate)
				}
			case "fmtp":
				if value == format {
					n.Fmtp = rest
				}
				if repaired, ok := strings.CutPrefix(rest, "apt="); ok {
					from, bad := strconv.ParseUint(value, 10, 7)
					to, worse := strconv.ParseUint(repaired, 10, 7)
					if bad == nil && worse == nil {
						n.Repairs[uint8(from)] = uint8(to)
					}
				}
			case "rid":
				n.Rids = append(n.Rids, value)
			case "extmap":
				if id, err := strconv.ParseUint(value, 10, 8); err == nil {
					n.Extensions = append(n.Extensions, mesh.HeaderExtension{ID: uint8(id), URI: rest})
				}
			}
		}
		n.Offered = slices.Clone(n.Rids)
		n.Rids = sortRIDs(n.Rids)
		out[n.MID] = n
	}
	return out
}

// Outgoing lists the changes to a description of the node before it is sent. Pion keeps its unchanged text.
type Outgoing struct {
	KeepSendonly   bool                   // m-lines without a source remain sendonly: a Pion client (v4.2) receives nothing on an m-line that was inactive in two offers
	NotSent        map[string]bool        // MIDs on which the node does not send
	PublishedAudio map[string]mesh.Source // audio that the client sends, by MID
	Stereo         map[string]bool        // MIDs on which the node sends stereo
	AudioNACK      map[string]bool        // MIDs on which the node sends audio and answers NACKs
}

// Apply returns the changed text.
//   - A section without a sender must not say "sendonly", as Pion writes it: a browser would create a track for it.
//   - The Opus parameters in an answer tell the publisher how to encode.
//   - The CNAME is the publisher, which associates the audio and video of a participant (RFC 3550 §6.5.1).
//   - The node does not decrypt header extensions (cryptex, RFC 9335), which newer versions of Pion would agree to.
func (o Outgoing) Apply(d *sdp.SessionDescription) (string, error) {
	isCryptex := func(a sdp.Attribute) bool { return a.Key == "cryptex" }
	d.Attributes = slices.DeleteFunc(d.Attributes, isCryptex)
	for _, m := range d.MediaDescriptions {
		m.Attributes = slices.DeleteFunc(m.Attributes, isCryptex)
		mid, _ := m.Attribute("mid")
		src, publishes := o.PublishedAudio[mid]
		if publishes || o.AudioNACK[mid] {
			offerAudioNACK(m)
		}
		if publishes && o.NotSent[mid] {
			removeTransportCC(m)
		}
		for i, a := range m.Attributes {
			switch {
			case a.Key == "inactive" && o.KeepSendonly:
				m.Attributes[i].Key = "sendonly"
			case a.Key == "sendonly" && o.NotSent[mid]:
				m.Attributes[i].Key = "inactive"
			case a.Key == "sendrecv" && o.NotSent[mid]:
				m.Attributes[i].Key = "recvonly"
			case a.Key == "fmtp" && publishes:
				if pt, rest, _ := strings.Cut(a.Value, " "); rest != REDFormat && (strings.Contains(rest, "useinbandfec") || pt == m.MediaName.Formats[0]) {
					m.Attributes[i].Value = pt + " " + opusParameters(src)
				}
			case a.Key == "fmtp" && o.Stereo[mid] && strings.Contains(a.Value, "useinbandfec"):
				m.Attributes[i].Value += ";sprop-stereo=1" // RFC 7587 §6.1: else a browser plays it mono
			case a.Key == "fmtp" && m.MediaName.Media == "video":
				m.Attributes[i].Value = capStartBitrate(a.Value)
			case a.Key == "ssrc":
				if ssrc, value, ok := strings.Cut(a.Value, " cname:"); ok {
					if publisher, _, ok := strings.Cut(value, "|"); ok {
						m.Attributes[i].Value = ssrc + " cname:" + publisher
					}
				}
			}
		}
	}
	text, err := d.Marshal()
	if err != nil {
		return "", fmt.Errorf("sfu: marshal description: %w", err)
	}
	return string(text), nil
}

// opusParameters returns the Opus parameters that tell a publisher how to encode a source (RFC 7587 §6.1).
func opusParameters(src mesh.Source) string {
	out := "minptime=10;useinbandfec=1"
	if !src.DisableDTX {
		out += ";usedtx=1"
	}
	if src.Stereo {
		out += ";stereo=1;maxaveragebitrate=510000"
	}
	return out
}

// startBitrate is the highest initial bitrate for a publisher's video, in kbit/s.
const startBitrate = 300

// capStartBitrate limits the initial video bitrate of a client (x-google-start-bitrate, which browsers read from the
// answer). The JavaScript SDK asks for 1 Mbit/s if it connected quickly. Browsers also probe at three and six times
// this rate, which delays the first picture on a narrow path.
func capStartBitrate(fmtp string) string {
	const key = "x-google-start-bitrate="
	before, rest, found := strings.Cut(fmtp, key)
	if !found {
		return fmtp
	}
	value, after, more := strings.Cut(rest, ";")
	if rate, err := strconv.Atoi(value); err != nil || rate <= startBitrate {
		return fmtp
	}
	if more {
		after = ";" + after
	}
	return before + key + strconv.Itoa(startBitrate) + after
}

// offerAudioNACK adds "nack" feedback for Opus to an m-line. Browsers send and answer NACKs for audio if the offer or
// the answer says so.
func offerAudioNACK(m *sdp.MediaDescription) {
	for _, a := range m.Attributes {
		if pt, codec, _ := strings.Cut(a.Value, " "); a.Key == "rtpmap" && strings.HasPrefix(strings.ToLower(codec), "opus/") {
			m.Attributes = append(m.Attributes, sdp.Attribute{Key: "rtcp-fb", Value: pt + " nack"})
			return
		}
	}
}

// removeTransportCC removes transport-wide congestion control from an audio m-line of an answer. With it, Chromium adds
// padding to its audio stream to probe for bandwidth, more than 100 packets a second at 5 % loss, and lost padding
// cannot be told from lost audio.
func removeTransportCC(m *sdp.MediaDescription) {
	m.Attributes = slices.DeleteFunc(m.Attributes, func(a sdp.Attribute) bool {
		return a.Key == "extmap" && strings.Contains(a.Value, sdp.TransportCCURI) || a.Key == "rtcp-fb" && strings.Contains(a.Value, "transport-cc")
	})
}

// bundleTag returns the first MID of the BUNDLE group, or "".
func bundleTag(d *sdp.SessionDescription) string {
	group, _ := d.Attribute("group")
	if f := strings.Fields(group); len(f) > 1 && f[0] == "BUNDLE" {
		return f[1]
	}
	return ""
}

// takeCandidates removes the candidates from a client's description, so that they are checked like trickled ones. It
// returns those of the m-line whose transport is shared by the bundle (RFC 8843 §7.2), and whether there were any.
func takeCandidates(d *sdp.SessionDescription) (out []string, found bool) {
	tag := bundleTag(d)
	for i, m := range d.MediaDescriptions {
		mid, _ := m.Attribute("mid")
		shared := i == 0
		if tag != "" {
			shared = mid == tag
		}
		m.Attributes = slices.DeleteFunc(m.Attributes, func(a sdp.Attribute) bool {
			if !a.IsICECandidate() {
				return false
			}
			if found = true; shared {
				out = append(out, a.Value)
			}
			return true
		})
	}
	return out, found
}

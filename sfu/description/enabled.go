package description

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pion/sdp/v3"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Enabled lists the MIME types of the codecs that clients may publish, in any case. An empty list enables all. Redundant audio needs MimeRED in
// the list. Retransmissions need no entry.
type Enabled []string

// Validate returns an error if the list has a codec that the node does not support, or none that carries media.
func (e Enabled) Validate() error {
	known := append(slices.Compact(slices.Clone(supportedMIMEs)), MimeRED)
	for _, mime := range e {
		if !Enabled(known).has(mime) {
			return fmt.Errorf("%q is none of %s", mime, strings.Join(known, ", "))
		}
	}
	if len(e) > 0 && e.first("audio")+e.first("video") == "" {
		return errors.New(MimeRED + " only repeats " + MimeOpus + ": add that codec")
	}
	return nil
}

// Narrow returns those of some codecs that are enabled, in their order. Without any codecs it returns e.
func (e Enabled) Narrow(codecs []string) Enabled {
	if len(codecs) == 0 {
		return e
	}
	both := slices.DeleteFunc(slices.Clone(codecs), func(mime string) bool { return len(e) > 0 && !e.has(mime) })
	if len(both) == 0 {
		return Enabled{"none"} // An empty list would enable all.
	}
	return both
}

func (e Enabled) has(mime string) bool {
	return slices.ContainsFunc(e, func(x string) bool { return strings.EqualFold(x, mime) })
}

// first returns the first codec of "audio" or "video" in the node's spelling, or "" if there is none.
func (e Enabled) first(media string) string {
	for _, mime := range e {
		for _, ours := range supportedMIMEs {
			if strings.EqualFold(ours, mime) && strings.HasPrefix(ours, media) {
				return ours
			}
		}
	}
	return ""
}

// Adapt changes an announced source so that it names enabled codecs only. SDKs send the codec that the response names. It reports false if no
// codec of the source's kind is enabled.
func (e Enabled) Adapt(src *mesh.Source) bool {
	if len(e) == 0 {
		return true
	}
	first := e.first("audio")
	if src.Kind == mesh.Video {
		first = e.first("video")
	}
	if !e.has(src.Backup) {
		src.Backup = ""
	}
	switch {
	case src.MIMEType == "" || e.has(src.MIMEType):
	case src.Backup != "":
		src.MIMEType, src.Backup = src.Backup, ""
	default:
		src.MIMEType = first
	}
	return first != ""
}

// Restrict removes the other codecs from the m-lines of an answer on which the node receives. On an m-line without an enabled codec the node
// receives nothing; their MIDs are returned.
func (e Enabled) Restrict(answer *sdp.SessionDescription) (refused []string) {
	if len(e) == 0 {
		return nil
	}
	without := map[string]string{"recvonly": "inactive", "sendrecv": "sendonly"}
	for _, m := range answer.MediaDescriptions {
		direction := slices.IndexFunc(m.Attributes, func(a sdp.Attribute) bool { return without[a.Key] != "" })
		if direction < 0 || !carriesMedia(m) {
			continue
		}
		if kept := e.formats(m); len(kept) > 0 {
			keepFormats(m, kept)
			continue
		}
		m.Attributes[direction].Key = without[m.Attributes[direction].Key]
		mid, _ := m.Attribute("mid")
		refused = append(refused, mid)
	}
	return refused
}

// Suffice reports whether an offer has an enabled codec on each m-line on which the client sends. It leaves an invalid offer to Parse.
func (e Enabled) Suffice(offer string) bool {
	var d sdp.SessionDescription
	if len(e) == 0 || len(offer) > MaxBytes || d.UnmarshalString(offer) != nil {
		return true
	}
	return !slices.ContainsFunc(d.MediaDescriptions, func(m *sdp.MediaDescription) bool {
		_, receives := m.Attribute("recvonly")
		return !receives && carriesMedia(m) && len(e.formats(m)) == 0
	})
}

func carriesMedia(m *sdp.MediaDescription) bool {
	return m.MediaName.Media == "audio" || m.MediaName.Media == "video"
}

// formats returns the payload types of an m-line's enabled codecs, and of the formats that protect these.
func (e Enabled) formats(m *sdp.MediaDescription) []string {
	formats := offeredFormats(m)
	return slices.DeleteFunc(slices.Clone(m.MediaName.Formats), func(pt string) bool {
		f := formats[pt]
		if repaired, ok := strings.CutPrefix(f.fmtp, "apt="); ok && f.name == "rtx" {
			f = formats[repaired]
		}
		return !e.has(m.MediaName.Media+"/"+f.name) || f.name == codecName(MimeRED) && !e.has(MimeOpus)
	})
}

package recording

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"runtime"
	"slices"
	"strings"
	"unicode"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file gives the outputs of a recording their paths.

// CheckPath checks the path of an output. own means that it is in the operator's storage, beside the folders of recordings.
func CheckPath(name string, own bool) error {
	clean := strings.TrimSuffix(cleanPath(name), "/")
	switch {
	case clean == "":
	case len(name) > 512 || !fs.ValidPath(clean) || strings.ContainsFunc(name, func(c rune) bool { return unicode.IsControl(c) || c == '\\' }):
		return fmt.Errorf("%.80q is no path in a storage: write at most 512 bytes such as calls/{room_name}-{time}.mp4, without .. in it", name)
	case own && reserved(clean):
		return fmt.Errorf("%.80q begins with %s, %s or a dot, as the storage's own folders do: choose another", name, idPrefix, compose.QueueFolder)
	}
	return nil
}

// cleanPath removes the parts of a path that are empty or ".". A folder keeps the slash at its end, and the root is "".
func cleanPath(name string) string {
	parts := slices.DeleteFunc(strings.Split(name, "/"), func(part string) bool { return part == "" || part == "." })
	if len(parts) > 0 && (strings.HasSuffix(name, "/") || strings.HasSuffix(name, "/.")) {
		parts = append(parts, "")
	}
	return strings.Join(parts, "/")
}

func reserved(name string) bool {
	return strings.HasPrefix(name, idPrefix) || strings.HasPrefix(name, ".") || strings.HasPrefix(name, compose.QueueFolder)
}

var extensions = map[compose.Format]string{
	compose.MP4: ".mp4", compose.WebM: ".webm", compose.OGG: ".ogg", compose.MP3: ".mp3", compose.HLS: ".m3u8", compose.FragmentedHLS: ".m3u8",
}

// knownExtensions give way to the extension of an output's format, as in LiveKit's egress (pkg/types/types.go). Others are part of the name.
var knownExtensions = []string{".raw", ".ogg", ".mp3", ".ivf", ".mp4", ".ts", ".webm", ".m3u8", ".jpeg"}

// containersOf has the containers that can hold a codec. The first is LiveKit's, and the last the one that sources are stored in, which
// alone needs no ffmpeg. Matroska holds all.
var containersOf = map[string][]string{
	"audio/opus": {".ogg", ".mp4", ".webm"}, "audio/red": {".ogg", ".mp4", ".webm"}, "audio/pcmu": {".mkv"}, "audio/pcma": {".mkv"},
	"video/vp8": {".webm"}, "video/vp9": {".webm", ".mp4", ".webm"}, "video/av1": {".webm", ".mp4", ".webm"},
	"video/h264": {".mp4", ".mkv"}, "video/h265": {".mp4", ".mkv"},
}

var sourceNames = map[mesh.SourceType]string{
	mesh.SourceCamera: "camera", mesh.SourceMicrophone: "microphone", mesh.SourceScreenShare: "screen_share", mesh.SourceScreenShareAudio: "screen_share_audio",
}

// The limits for a user's text in a file's name. The second applies if the name would be too long otherwise.
const (
	longText  = 200
	shortText = 80
)

// expand gives the outputs their paths, and notes whose recording it is. people are the room's participants. remux says whether a source can
// be put into another container.
func (r *Recording) expand(people []mesh.Participant, remux bool) {
	q := &r.Request
	publisher, source := mesh.Participant{Identity: q.Identity}, mesh.Source{}
	for _, p := range people {
		if p.Identity == q.Identity {
			publisher = p
		}
	}
	for _, id := range q.Sources { // the picture's publisher is the last
		for _, p := range people {
			if s, ok := p.Source(id); ok {
				publisher, source = p, *s
			}
		}
	}
	r.Publisher = userOf(&publisher)
	asked := q.Job.Outputs
	q.Job.Outputs = slices.Clone(asked)
	for i := range asked {
		for _, limit := range []int{longText, shortText} {
			if asked[i].URL != "" {
				break
			}
			o := r.placed(asked[i], r.placeholders(publisher.Identity, &source, limit))
			if o = withExtension(o, &source, remux); o.Format == compose.FragmentedHLS {
				o = r.withDirectory(o, asked[i])
			}
			if q.Job.Outputs[i] = o; r.checkNames(renamed(q.Job.Outputs[i], r.ID)) == nil {
				break
			}
		}
	}
}

// placeholders returns those of LiveKit's egress ("Filenames" in its README). As there, one that has no value stays as it is.
func (r *Recording) placeholders(publisher mesh.Identity, source *mesh.Source, limit int) *strings.Replacer {
	q, at := &r.Request, r.CreatedAt.UTC()
	pairs := []string{
		"{room_name}", fileText(q.Room.Local(), limit), "{room_id}", pathElement(r.RoomID),
		"{time}", at.Format("2006-01-02T150405"), "{utc}", strings.Replace(at.Format("20060102150405.000"), ".", "", 1),
	}
	if publisher != "" {
		pairs = append(pairs, "{publisher_identity}", fileText(publisher, limit))
	}
	if len(q.Sources) > 0 {
		pairs = append(pairs, "{track_id}", pathElement(q.Sources[0]))
	}
	if source.ID != "" {
		pairs = append(pairs,
			"{track_type}", map[mesh.MediaKind]string{mesh.Audio: "audio", mesh.Video: "video"}[source.Kind],
			"{track_source}", cmp.Or(sourceNames[source.Type], "unknown"))
	}
	return strings.NewReplacer(pairs...)
}

// placed returns an output with its placeholders filled in, and with a name if it had none.
func (r *Recording) placed(o compose.Output, fill *strings.Replacer) compose.Output {
	name := "{room_name}-{time}"
	switch r.Request.Kind {
	case OfParticipant, EachParticipant:
		name = "{publisher_identity}-{room_name}-{time}"
	case OfSource, EachSource:
		name = "{track_id}-{time}"
	case OfMedia:
		if r.Request.Identity != "" {
			name = "{publisher_identity}-{room_name}-{time}"
		}
	}
	place := func(p string) string {
		p = fill.Replace(cleanPath(p))
		if o.Store == nil && reserved(p) { // a room may have any name
			p = "_" + p
		}
		return p
	}
	switch clean := cleanPath(o.Path); {
	case o.Path == "" && o.Store == nil && o.SegmentPrefix == "" && o.LivePlaylist == "":
		o.Path = r.ID + "/" + fill.Replace(name)
	case clean == "" || strings.HasSuffix(clean, "/"):
		o.Path = place(clean + name)
	default:
		o.Path = place(clean)
	}
	o.LivePlaylist, o.SegmentPrefix = place(o.LivePlaylist), place(o.SegmentPrefix)
	return o
}

// withExtension gives an output the extension of its format. A source keeps a container that was asked for if that can hold its codec.
func withExtension(o compose.Output, source *mesh.Source, remux bool) compose.Output {
	stem := func(name string) string {
		if ext := path.Ext(name); slices.Contains(knownExtensions, ext) {
			return strings.TrimSuffix(name, ext)
		}
		return name
	}
	switch ext := extensions[o.Format]; {
	case ext != "":
		if o.Path = stem(o.Path) + ext; o.LivePlaylist != "" {
			o.LivePlaylist = stem(o.LivePlaylist) + ext
		}
	case o.Format == compose.Original:
		asked, fitting := strings.ToLower(path.Ext(o.Path)), containersOf[strings.ToLower(source.MIMEType)]
		if fitting == nil { // the composer changes the extension if it must
			fitting = []string{".webm", ".ogg", ".mp4", ".webm"}
		}
		if ext = fitting[len(fitting)-1]; remux {
			ext = fitting[0]
		}
		if asked != ".mkv" && !slices.Contains(fitting, asked) {
			o.Path = stem(o.Path) + ext
		}
	}
	return o
}

// renamed returns an output with a recording's ID in its names, which no other recording has.
func renamed(o compose.Output, id string) compose.Output {
	for _, name := range []*string{&o.Path, &o.LivePlaylist} {
		ext := path.Ext(*name)
		if o.Format == compose.JPEG { // its path is a prefix
			ext = ""
		}
		if *name != "" && path.Dir(*name) != o.Directory {
			*name = strings.TrimSuffix(*name, ext) + "-" + id + ext
		}
	}
	if o.SegmentPrefix != "" {
		o.SegmentPrefix += "-" + id
	}
	return o
}

// checkNames returns an error if a storage would not take the files of an output.
func (r *Recording) checkNames(o compose.Output) error {
	const longestSuffix = "_20060102150405000.jpeg"
	folder := folderOf(r.project()) // A backup reads the names from the storage's root.
	if o.Store != nil {
		folder = ""
	} else if folder != "" {
		folder += "/"
	}
	for _, name := range []string{o.Path, o.LivePlaylist, o.SegmentPrefix, o.Directory} {
		if err := storage.CheckName(folder + name + longestSuffix); name != "" && err != nil {
			return err
		}
	}
	return nil
}

// fileText returns a user's text as part of an output's name: as it is, unless it would lead into another folder or no file could have it.
func fileText[T ~string](text T, limit int) string {
	forbidden := `/\`
	if runtime.GOOS == "windows" {
		forbidden += `:*?"<>|`
	}
	clean := strings.Map(func(c rune) rune {
		if unicode.IsControl(c) || strings.ContainsRune(forbidden, c) {
			return '_'
		}
		return c
	}, string(text))
	if strings.HasPrefix(clean, ".") {
		clean = strings.ReplaceAll(clean, ".", "_")
	}
	return cmp.Or(strings.ToValidUTF8(clean[:min(len(clean), limit)], ""), "_")
}

// pathElement returns a text as part of a name that every file system and URL takes.
func pathElement[T ~string](text T) string {
	clean := strings.Map(func(c rune) rune {
		if c < ' ' || strings.ContainsRune(`/\.:*?"<>|#%`, c) {
			return '_'
		}
		return c
	}, string(text))
	return cmp.Or(strings.ToValidUTF8(clean[:min(len(clean), 80)], ""), "_")
}

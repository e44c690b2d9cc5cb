package input

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/bluenviron/gohlslib/v2/pkg/playlist"

	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	maxPlaylistBytes = 4 << 20
	maxSegmentBytes  = 64 << 20
	maxSegmentFrames = 1 << 16
	maxTargetSeconds = 30
	// liveSegments is how far from the end a live playlist is begun (RFC 8216 §6.3.3).
	liveSegments = 3
	// maxVariant is the bandwidth up to which the best variant is taken.
	maxVariant = 10_000_000
	// A request that fails after the first frame is made so many times.
	hlsAttempts   = 3
	retryPause    = 500 * time.Millisecond
	byteOrderMark = "\ufeff"
)

// rendition follows a media playlist. Of gohlslib it takes the parser only, since its client has no AES-128.
type rendition struct {
	p     *puller
	s     *stream
	url   *url.URL
	clock *unwrapper // of all renditions
	// Where the audio has its own playlist, any in the variant is left out.
	video, audio bool

	base     *url.URL // of the list, after redirects
	list     *playlist.Media
	maps     []*playlist.MediaMap // of each segment
	loaded   time.Time
	next     int // the media sequence number of the segment to fetch
	playing  bool
	ts       *ts
	mp4      *mp4
	init     string // names the map that was read
	keyURI   string
	key      cipher.Block
	frames   []frame.Frame // what is left of the latest segment
	timeline int           // its discontinuity sequence number
}

// hls plays a playlist, whose text is being read from an address.
func (p *puller) hls(s *stream, at *url.URL, text io.Reader) error {
	b, err := readAll(text, maxPlaylistBytes, "the playlist")
	if err != nil {
		return err
	}
	renditions := []*rendition{{p: p, s: s, url: p.url, clock: &unwrapper{}, video: true, audio: true}}
	if main := renditions[0]; !bytes.Contains(b, []byte("#EXT-X-STREAM-INF:")) {
		err = main.parse(at, b)
	} else {
		renditions, err = main.choose(at, b)
	}
	if err != nil {
		return err
	}
	for first := true; ; first = false {
		var due *rendition
		for _, r := range renditions {
			if err := r.fill(); err != nil {
				return err
			}
			if len(r.frames) > 0 && (due == nil || cmp.Or(r.timeline-due.timeline, cmp.Compare(r.frames[0].DTS, due.frames[0].DTS)) < 0) {
				due = r
			}
		}
		if due == nil {
			return nil
		}
		if err := s.emit(due.frames[0]); err != nil {
			return err
		}
		if due.frames = due.frames[1:]; first {
			s.finish() // Each rendition has shown a segment.
		}
	}
}

// choose picks a variant with video if there is one, in H.264 if there is one, and its default audio.
func (r *rendition) choose(at *url.URL, text []byte) (_ []*rendition, err error) {
	var all playlist.Multivariant
	if err := all.Unmarshal(bytes.TrimPrefix(text, []byte(byteOrderMark))); err != nil {
		return nil, r.p.explain(malformed("the playlist: " + err.Error()))
	}
	rank := func(v *playlist.MultivariantVariant) []int {
		codecs, fit := strings.Join(v.Codecs, ","), v.Bandwidth
		if fit > maxVariant {
			fit = -fit
		}
		has := func(names ...string) int {
			if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(codecs, name) }) {
				return 1
			}
			return 0
		}
		return []int{has("avc", "hvc", "hev", "vp0", "av01"), -has("ac-3", "ec-3"), has("avc"), fit}
	}
	best := slices.MaxFunc(all.Variants, func(a, b *playlist.MultivariantVariant) int { return slices.Compare(rank(a), rank(b)) })
	audioOnly := len(best.Codecs) > 0 && rank(best)[0] == 0 && best.Resolution == ""
	var audio *playlist.MultivariantRendition
	for _, a := range all.Renditions {
		if a.Type == playlist.MultivariantRenditionTypeAudio && a.GroupID == best.Audio && (audio == nil || a.Default && !audio.Default) {
			audio = a
		}
	}
	if r.url, err = resolve(at, best.URI); err != nil || audioOnly || audio == nil || audio.URI == nil || *audio.URI == best.URI {
		return []*rendition{r}, err
	}
	second := *r
	r.audio, second.video = false, false
	second.url, err = resolve(at, *audio.URI)
	return []*rendition{r, &second}, err
}

func resolve(base *url.URL, reference string) (*url.URL, error) {
	u, err := base.Parse(strings.TrimSpace(reference))
	if err != nil {
		return nil, malformed("the playlist names a URL that is not valid")
	}
	return u, nil
}

func (r *rendition) parse(at *url.URL, text []byte) error {
	text = bytes.TrimPrefix(text, []byte(byteOrderMark))
	list := &playlist.Media{}
	if err := list.Unmarshal(text); err != nil {
		return r.p.explain(malformed("the playlist: " + err.Error()))
	}
	// The library keeps only the last map, and leaves ranges without a start open.
	var maps []*playlist.MediaMap
	var current *playlist.MediaMap
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#EXT-X-MAP:") {
			var one playlist.Media
			_ = one.Unmarshal([]byte("#EXTM3U\n" + line)) // It has no segments.
			current = one.Map
		} else if strings.HasPrefix(line, "#EXTINF:") {
			maps = append(maps, current)
		}
	}
	if len(maps) < len(list.Segments) {
		return malformed("the playlist has segments without a duration")
	}
	var end uint64
	for _, segment := range list.Segments {
		if segment.ByteRangeLength != nil {
			segment.ByteRangeStart = cmp.Or(segment.ByteRangeStart, new(end))
			end = *segment.ByteRangeStart + *segment.ByteRangeLength
		}
	}
	list.TargetDuration = min(list.TargetDuration, maxTargetSeconds)
	list.Endlist = list.Endlist || list.PlaylistType != nil && *list.PlaylistType == playlist.MediaPlaylistTypeVOD
	// A live playlist is begun near its end, also after its server has started anew, which a stale copy in a cache does not look like.
	switch after := list.MediaSequence + len(list.Segments); {
	case r.list == nil && list.Endlist:
		r.next = list.MediaSequence
	case r.list == nil || after < r.list.MediaSequence:
		r.next = after - liveSegments
	}
	r.base, r.list, r.maps, r.loaded, r.next = at, list, maps, time.Now(), max(r.next, list.MediaSequence)
	r.s.endless.Store(!list.Endlist)
	r.s.patience.Store(int64(2 * time.Duration(list.TargetDuration) * time.Second))
	return nil
}

// fill fetches segments until one has frames, or the playlist has ended.
func (r *rendition) fill() (err error) {
	for len(r.frames) == 0 && err == nil {
		switch {
		case r.list == nil:
			err = r.reload()
		case r.next < r.list.MediaSequence+len(r.list.Segments):
			err = r.segment(r.next - r.list.MediaSequence)
			r.next++
		case r.list.Endlist:
			return nil
		default:
			if err = wait.Sleep(r.s.ctx, time.Until(r.loaded.Add(time.Duration(r.list.TargetDuration)*time.Second/2))); err == nil {
				err = r.reload()
			}
		}
	}
	r.playing = true
	return err
}

func (r *rendition) reload() error {
	return r.retry(func() error {
		text, at, err := r.get(r.url, nil, nil, maxPlaylistBytes, "the playlist")
		if err != nil {
			return err
		}
		return r.parse(at, text)
	})
}

func (r *rendition) retry(do func() error) (err error) {
	for attempt := 1; ; attempt++ {
		if err = do(); err == nil || !r.playing || attempt == hlsAttempts || wait.Sleep(r.s.ctx, time.Duration(attempt)*retryPause) != nil {
			return err
		}
	}
}

// get reads a resource or a range of it, and returns its address after redirects.
func (r *rendition) get(u *url.URL, start, length *uint64, most int64, what string) ([]byte, *url.URL, error) {
	file, offset := &remote{p: r.p, ctx: r.s.ctx, url: u}, int64(0)
	defer file.close()
	if length != nil {
		offset = int64(min(*cmp.Or(start, new(uint64)), 1<<50))
		file.end = offset + int64(min(*length, uint64(most)+1))
	}
	if err := file.request(offset); err != nil {
		return nil, nil, err
	}
	var body io.Reader = file
	if length != nil {
		if body = io.LimitReader(file, file.end-offset); file.position != offset {
			return nil, nil, malformed("the playlist has byte ranges, but its server takes no range requests")
		}
	}
	b, err := readAll(body, most, what)
	return b, file.final, err
}

func (r *rendition) fetch(reference string, start, length *uint64, most int64, what string) (b []byte, err error) {
	u, err := resolve(r.base, reference)
	if err != nil {
		return nil, err
	}
	err = r.retry(func() (err error) {
		b, _, err = r.get(u, start, length, most, what)
		return err
	})
	return b, err
}

func (r *rendition) segment(i int) error {
	segment := r.list.Segments[i]
	if segment.Gap {
		return nil
	}
	r.timeline = *cmp.Or(r.list.DiscontinuitySequence, new(int))
	for _, earlier := range r.list.Segments[:i+1] {
		if earlier.Discontinuity {
			r.timeline++
		}
	}
	if m := r.maps[i]; m != nil {
		if name := fmt.Sprint(r.timeline, m.URI, *cmp.Or(m.ByteRangeStart, new(uint64))); name != r.init {
			data, err := r.fetch(m.URI, m.ByteRangeStart, m.ByteRangeLength, maxPlaylistBytes, "the initialization segment")
			if kind, _ := sniff(data); err == nil && kind != containerMP4 {
				data, err = r.decrypt(segment.Key, data)
			}
			if r.init = name; err == nil {
				err = r.demux(data)
			}
			if err != nil {
				return err
			}
		}
	}
	data, err := r.fetch(segment.URI, segment.ByteRangeStart, segment.ByteRangeLength, maxSegmentBytes, "a segment")
	if err == nil {
		data, err = r.decrypt(segment.Key, data)
	}
	if err != nil {
		return err
	}
	return r.demux(data)
}

// decrypt follows RFC 8216 §4.3.2.4 and §5.2.
func (r *rendition) decrypt(key *playlist.MediaKey, data []byte) ([]byte, error) {
	if key == nil || key.Method == playlist.MediaKeyMethodNone {
		return data, nil
	}
	if key.Method != playlist.MediaKeyMethodAES128 || cmp.Or(key.KeyFormat, "identity") != "identity" {
		return nil, fmt.Errorf("%w: the playlist has SAMPLE-AES or DRM: use AES-128, or no encryption", frame.ErrCodec)
	}
	if key.URI != r.keyURI {
		secret, err := r.fetch(key.URI, nil, nil, aes.BlockSize, "the key")
		if err != nil {
			return nil, err
		}
		if r.key, err = aes.NewCipher(secret); err != nil {
			return nil, malformed("the key does not have 16 bytes")
		}
		r.keyURI = key.URI
	}
	iv := binary.BigEndian.AppendUint64(make([]byte, 8), uint64(r.next))
	if key.IV != "" {
		iv, _ = hex.DecodeString(fmt.Sprintf("%032s", strings.TrimPrefix(strings.ToLower(key.IV), "0x")))
	}
	if len(iv) == aes.BlockSize && len(data) > 0 && len(data)%aes.BlockSize == 0 {
		cipher.NewCBCDecrypter(r.key, iv).CryptBlocks(data, data)
		if padding := int(data[len(data)-1]); padding >= 1 && padding <= aes.BlockSize {
			return data[:len(data)-padding], nil
		}
	}
	return nil, malformed("a segment cannot be decrypted with the playlist's key")
}

// demux turns a segment into r.frames, with the tracks merged by their times.
func (r *rendition) demux(data []byte) error {
	var video, audio []frame.Frame
	size := 0
	r.s.divert = func(f frame.Frame) error {
		switch size += sizeOf(f); {
		case size > 2*maxSegmentBytes || len(video)+len(audio) > maxSegmentFrames:
			return malformed("a segment has too many frames")
		case f.Audio && r.audio:
			audio = append(audio, f)
		case !f.Audio && r.video:
			video = append(video, f)
		}
		return nil
	}
	defer func() { r.s.divert = nil }()
	var err error
	switch kind, _ := sniff(data[:min(len(data), sniffBytes)]); {
	case len(data) == 0:
	case kind == containerTS:
		if r.ts == nil {
			r.ts = newTS(r.s, r.clock)
		}
		_, err = r.ts.Write(data)
		err = cmp.Or(err, r.ts.flush())
	case kind == containerMP4:
		if r.mp4 == nil {
			r.mp4 = newMP4(r.s)
		}
		err = r.mp4.read(bytes.NewReader(data))
	case kind == containerAudio:
		err = readAudio(r.s, bufio.NewReader(bytes.NewReader(data)), r.clock)
	default:
		err = malformed("a segment is none of MPEG-TS, MP4, AAC and MP3")
	}
	for len(video) > 0 && len(audio) > 0 {
		if audio[0].DTS < video[0].DTS {
			r.frames, audio = append(r.frames, audio[0]), audio[1:]
		} else {
			r.frames, video = append(r.frames, video[0]), video[1:]
		}
	}
	r.frames = slices.Concat(r.frames, video, audio)
	return err
}

package pipeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

const (
	defaultFrameRate = 30
	maxFrameRate     = 120
	// stampLead is the stamp of ffmpeg's first frame. Frames that are shown before it need stamps too.
	stampLead = 10 * time.Second

	// Frames are only decoded while ffmpeg owes more than this many, over more than this time. A decoder holds up to 16 for reordering.
	maxOwedFrames = 16
	maxOwedTime   = 700 * time.Millisecond

	noticeSlow = "ffmpeg cannot keep up, and video frames are dropped: lower the resolution or the frame rate, or give the node more CPU"
)

// video publishes the video of a pipeline.
type video struct {
	*pipeline
	reader pictureReader
	meter  meter
	track  *track
	reason string // why it is transcoded, which it then stays; or empty

	decodable bool          // no frame is missing since a keyframe
	lostAt    time.Duration // when it began to wait for a keyframe; 0 if it does not
	gop       []picture     // since the latest keyframe; empty if they are too many, or the input can be asked for a keyframe
	gopBytes  int
	keyframes

	converter *converter
	from      videoFormat   // that it decodes
	base      time.Duration // on the timeline, of its stamp 0
	period    time.Duration // between the frames that it puts out
	owed      []owedFrame
	release   func() // its place
	crashes   crashes
	bridge    *bridge
}

// owedFrame is a frame that ffmpeg was asked to encode.
type owedFrame struct{ stamp, since time.Duration }

func (v *video) state() VideoState {
	return VideoState{
		Codec: v.reader.codec, Width: v.reader.size.Width, Height: v.reader.size.Height, FrameRate: v.meter.frameRate, Bitrate: v.meter.bitrate,
		Transcoded: v.reason, Bridging: v.bridge != nil && v.bridge.active,
	}
}

func (v *video) write(codec frame.Codec, f frame.Frame) error {
	before := v.reader.videoFormat
	p, err := v.reader.read(codec, f)
	if err != nil {
		return err
	}
	if before.size.Valid() && v.reader.size.Valid() && before.size != v.reader.size {
		v.notice("the resolution changed from %dx%d to %dx%d", before.size.Width, before.size.Height, v.reader.size.Width, v.reader.size.Height)
	}
	v.decodable = v.decodable && before.codec == codec
	if len(p.data) == 0 {
		return nil
	}
	v.meter.add(f)
	if v.decodable = v.decodable || p.key; !v.decodable {
		v.awaitKeyframe()
		return nil
	}
	v.remember(p)
	if v.reason = cmp.Or(v.reason, v.whyTranscode(p)); v.reason != "" {
		return v.transcode(p)
	}
	return v.pass(p)
}

func (v *video) whyTranscode(p picture) string {
	switch o := v.options.Video; {
	case p.unplayable != "":
		return p.unplayable
	case !v.options.allows(p.codec):
		return "the room does not allow " + string(p.codec)
	case len(o.Layers) > 0:
		return "layers were requested"
	case o.Codec != "" && o.Codec != p.codec:
		return string(o.Codec) + " was requested"
	case o.Transcode:
		return "transcoding was requested"
	}
	return ""
}

func (v *video) pass(p picture) error {
	if p.key {
		if err := v.dropBridge(); err != nil {
			return err
		}
		if err := v.publishAs(p.codec, []Layer{{p.size.Width, p.size.Height, v.meter.bitrate}}); err != nil {
			return err
		}
	}
	if taken, err := v.bridges(p); taken || err != nil {
		return err
	}
	return v.track.write(0, p.pts, p.data, rtpstream.NoAudioLevel)
}

func (v *video) transcode(p picture) error {
	if v.bridge != nil || p.key && p.videoFormat != v.from {
		v.converter.kill() // The place stays.
		v.converter = nil
	}
	if v.converter == nil {
		return v.beginTranscoding(p)
	}
	if v.converter.behind(v.now) {
		v.notice(noticeSlow)
		if v.decodable = p.key; !p.key {
			return nil
		}
	}
	v.feed(p, true)
	return nil
}

// beginTranscoding starts ffmpeg with the frames since the latest keyframe, of which p is the last.
func (v *video) beginTranscoding(p picture) error {
	first := v.release == nil || v.bridge != nil
	if v.bridge = nil; len(v.gop) == 0 {
		v.decodable = false
		return nil
	}
	o := v.options.Video
	choices := []frame.Codec{o.Codec, frame.H264, frame.VP8}
	i := slices.IndexFunc(choices, func(c frame.Codec) bool { return (c == frame.H264 || c == frame.VP8) && v.options.allows(c) })
	if i < 0 {
		return fmt.Errorf("%w: the video needs transcoding (%s), and the room allows neither H.264 nor VP8 but only %s", frame.ErrCodec, v.reason, strings.Join(v.options.Codecs, ", "))
	}
	if err := v.reserve(); err != nil {
		return fmt.Errorf("the video needs transcoding (%s): %w", v.reason, err)
	}
	count := 0
	if !first {
		count = len(v.track.streams) // A new resolution is no new track.
	}
	to := encoding{codec: choices[i], layers: v.options.withinCeiling(ladder(o.Layers, p.shown, count)), frameRate: defaultFrameRate}
	if o.FrameRate > 0 {
		to.frameRate = min(max(o.FrameRate, 1), maxFrameRate)
	}
	sent := v.gop[0].pts - stampLead
	if v.track != nil && v.track.streams[0].begun {
		sent = v.track.streams[0].last
	}
	if err := v.publishAs(to.codec, to.layers); err != nil {
		return err
	}
	v.start(to)
	for _, past := range v.gop {
		v.feed(past, past.pts > sent)
	}
	return nil
}

func (v *video) reserve() (err error) {
	if v.release != nil {
		return nil
	}
	release := func() {}
	if v.options.Place != nil {
		if release, err = v.options.Place(); err != nil {
			return err
		}
	}
	v.release = release
	return nil
}

func (v *video) start(to encoding) {
	v.from, v.base, v.owed = v.gop[0].videoFormat, v.gop[0].pts-stampLead, nil
	v.period, v.converter = time.Duration(float64(time.Second)/to.frameRate), v.convert(videoJob(v.from, to))
}

// stop ends ffmpeg, if it runs, and gives up its place.
func (v *video) stop() {
	v.converter.kill()
	if v.release != nil {
		v.release()
	}
	v.converter, v.bridge, v.release = nil, nil, nil
}

// feed hands a frame to ffmpeg. While the encoders lag, frames are only decoded: that keeps the delay short without a wait for a keyframe.
func (v *video) feed(p picture, shown bool) {
	at := p.pts - v.base
	v.owed = slices.DeleteFunc(v.owed, func(f owedFrame) bool { return v.now-f.since > maxWait }) // damaged frames never come out
	if shown && len(v.owed) > maxOwedFrames && at-v.owed[0].stamp > maxOwedTime+v.period {
		if shown = false; v.now-v.owed[0].since > maxOwedTime && v.converter.answered { // neither a burst of the input, nor ffmpeg's start
			v.notice(noticeSlow)
		}
	}
	stamp := videoStamp(at, shown)
	if shown {
		v.owed = append(v.owed, owedFrame{stamp, v.now})
	}
	v.converter.write(block{stamp, p.key, p.data}, v.now)
}

// converted takes what ffmpeg puts out.
func (v *video) converted(o output) error {
	switch {
	case o.err != nil && v.bridge != nil:
		return v.endBridge(o.err)
	case o.err != nil:
		if err := v.crashes.add(v.now, o.err); err != nil {
			return fmt.Errorf("the video needs transcoding (%s): %w", v.reason, err)
		}
		v.notice("ffmpeg ended while it transcoded the video, and was started again (%v)", o.err)
		if v.converter = nil; len(v.crashes) > 1 {
			v.gop = nil // One of its frames may be the cause.
		}
	default:
		v.owed = slices.DeleteFunc(v.owed, func(f owedFrame) bool { return f.stamp <= o.stamp })
		if v.bridge == nil || v.bridge.passes(o, v.now) {
			return v.track.write(o.layer, v.base+o.stamp, o.data, rtpstream.NoAudioLevel)
		}
	}
	return nil
}

// publishAs keeps the track if it has the codec and the number of layers, and otherwise replaces it.
func (v *video) publishAs(codec frame.Codec, layers []Layer) (err error) {
	if v.track != nil && v.track.source.MIMEType == string(codec) && len(v.track.streams) == len(layers) {
		return nil
	}
	v.unpublish(v.track)
	top := layers[len(layers)-1]
	source := mesh.Source{
		Kind: mesh.Video, Type: cmp.Or(v.options.Video.Source, mesh.SourceCamera), Name: cmp.Or(v.options.Video.Name, "video"),
		MIMEType: string(codec), ClockRate: 90000, Width: top.Width, Height: top.Height,
		// Browsers agree on no other profile of H.264, and their decoders take Main and High under its name.
		FMTP: map[frame.Codec]string{frame.H264: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f", frame.VP9: "profile-id=0"}[codec],
	}
	for i, l := range layers {
		e := mesh.Encoding{Width: l.Width, Height: l.Height, Bitrate: l.Bitrate}
		if len(layers) > 1 {
			e.RID = "qhf"[i : i+1]
		}
		source.Encodings = append(source.Encodings, e)
	}
	v.track, err = v.publish(source)
	return err
}

package broadcast

import (
	"cmp"
	"context"
	"net/url"

	"github.com/bluenviron/gortmplib"
	"github.com/bluenviron/gortmplib/pkg/codecs"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
)

// AACConfig describes the sound of RTMP and MPEG-TS, unless they are given another sample rate.
var AACConfig = mpeg4audio.AudioSpecificConfig{Type: mpeg4audio.ObjectTypeAACLC, SampleRate: 48000, ChannelConfig: 2}

func aacConfig(rate int) mpeg4audio.AudioSpecificConfig {
	config := AACConfig
	config.SampleRate = cmp.Or(rate, config.SampleRate)
	return config
}

// RTMP publishes a stream at rtmp[s]://host/app/key until its source ends.
func RTMP(ctx context.Context, s Stream) error { return send(ctx, s, dialRTMP) }

type rtmpConnection struct {
	*rtmpLink
	writer       gortmplib.Writer
	video, audio *gortmplib.Track
}

func dialRTMP(ctx context.Context, u *url.URL, s Stream, first Packet) (connection, error) {
	c := &rtmpConnection{}
	if s.Video {
		var units h264.AnnexB
		if err := units.Unmarshal(first.Data); err != nil {
			return nil, err
		}
		codec := &codecs.H264{}
		for _, unit := range units {
			switch kind := h264.NALUType(unit[0] & 0x1f); kind {
			case h264.NALUTypeSPS:
				codec.SPS = unit
			case h264.NALUTypePPS:
				codec.PPS = unit
			}
		}
		c.video = &gortmplib.Track{Codec: codec}
		c.writer.Tracks = append(c.writer.Tracks, c.video)
	}
	if s.Audio {
		config := aacConfig(s.SampleRate)
		c.audio = &gortmplib.Track{Codec: &codecs.MPEG4Audio{Config: &config}}
		c.writer.Tracks = append(c.writer.Tracks, c.audio)
	}
	var err error
	if c.rtmpLink, err = dialLink(ctx, s.guard().Dialer(0), u); err != nil {
		return nil, err
	}
	c.writer.Conn = c.rtmpLink
	if err := c.writer.Initialize(); err != nil {
		_ = c.conn.Close()
		return nil, err
	}
	return c, nil
}

func (c *rtmpConnection) close() { c.rtmpLink.close(c.writer.Wait) }

func (c *rtmpConnection) write(p Packet) error {
	if !p.Video {
		return c.writer.WriteMPEG4Audio(c.audio, p.At, p.Data)
	}
	var units h264.AnnexB
	if err := units.Unmarshal(p.Data); err != nil {
		return err
	}
	return c.writer.WriteH264(c.video, p.At, p.At, units)
}

package pipeline

import (
	"github.com/meridian-sfu/meridian/internal/media/matroska"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// ffmpeg reads Matroska, because it has a timestamp for each frame of any codec, and needs no look at the next frame.

var matroskaCodecs = map[frame.Codec]string{
	frame.H264: matroska.H264, frame.H265: matroska.H265,
	frame.VP8: matroska.VP8, frame.VP9: matroska.VP9, frame.AV1: matroska.AV1,
	frame.AAC: matroska.AAC, frame.Opus: matroska.Opus, frame.MP3: matroska.MP3,
	frame.PCMA: matroska.ACM, frame.PCMU: matroska.ACM,
}

func videoHeader(f videoFormat) matroska.Header {
	t := matroska.Track{CodecID: matroskaCodecs[f.codec], Width: f.size.Width, Height: f.size.Height}
	return matroska.Header{Track: t}
}

func audioHeader(f frame.Format) matroska.Header {
	t := matroska.Track{CodecID: matroskaCodecs[f.Audio], SampleRate: f.SampleRate, Channels: f.Channels}
	switch f.Audio {
	case frame.Opus:
		t.CodecPrivate = matroska.OpusHead(2)
	case frame.PCMA:
		t.CodecPrivate = matroska.WaveFormat(matroska.ALaw, f.SampleRate, f.Channels)
	case frame.PCMU:
		t.CodecPrivate = matroska.WaveFormat(matroska.MuLaw, f.SampleRate, f.Channels)
	default:
		t.CodecPrivate = f.AudioConfig
	}
	return matroska.Header{Track: t}
}

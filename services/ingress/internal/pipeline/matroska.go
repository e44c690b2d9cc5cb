package pipeline

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
)

// ffmpeg reads Matroska, because it has a timestamp for each frame of any codec, and needs no look at the next frame.
//
//	EBML │ Segment, size unknown │ Info │ Tracks │ Cluster: Timestamp, SimpleBlock │ Cluster …

var matroskaCodecs = map[frame.Codec]string{
	frame.H264: "V_MPEG4/ISO/AVC", frame.H265: "V_MPEGH/ISO/HEVC", frame.VP8: "V_VP8", frame.VP9: "V_VP9", frame.AV1: "V_AV1",
	frame.AAC: "A_AAC", frame.Opus: "A_OPUS", frame.MP3: "A_MPEG/L3", frame.PCMA: "A_MS/ACM", frame.PCMU: "A_MS/ACM",
}

func element(id uint32, content ...[]byte) []byte {
	b := binary.BigEndian.AppendUint32(nil, id)[bits.LeadingZeros32(id)/8:]
	return slices.Concat(slices.Insert(content, 0, binary.BigEndian.AppendUint64(b, 1<<56|uint64(sizeOf(content))))...)
}

func number(id uint32, n uint64) []byte { return element(id, binary.BigEndian.AppendUint64(nil, n)) }

func matroskaHeader(codec frame.Codec, entry ...[]byte) []byte {
	const ebml, docType, info, timestampScale, tracks, trackEntry, trackNumber, codecID = 0x1a45dfa3, 0x4282, 0x1549a966, 0x2ad7b1, 0x1654ae6b, 0xae, 0xd7, 0x86
	return slices.Concat(
		element(ebml, element(docType, []byte("matroska"))),
		[]byte{0x18, 0x53, 0x80, 0x67, 0xff},
		element(info, number(timestampScale, uint64(time.Millisecond))),
		element(tracks, element(trackEntry, number(trackNumber, 1), element(codecID, []byte(matroskaCodecs[codec])), slices.Concat(entry...))),
	)
}

const trackType = 0x83

func videoHeader(f videoFormat) []byte {
	const video, width, height = 0xe0, 0xb0, 0xba
	return matroskaHeader(f.codec, number(trackType, 1), element(video, number(width, uint64(f.size.Width)), number(height, uint64(f.size.Height))))
}

func audioHeader(f frame.Format) []byte {
	const audio, frequency, channels, codecPrivate = 0xe1, 0xb5, 0x9f, 0x63a2
	le, private := binary.LittleEndian, f.AudioConfig
	switch f.Audio {
	case frame.Opus: // RFC 7845 §5.1
		private = append(le.AppendUint32([]byte("OpusHead\x01\x02\x00\x00"), opusRate), 0, 0, 0)
	case frame.PCMA, frame.PCMU: // WAVEFORMATEX
		private = le.AppendUint16(le.AppendUint16(nil, map[frame.Codec]uint16{frame.PCMA: 6, frame.PCMU: 7}[f.Audio]), uint16(f.Channels))
		private = le.AppendUint32(le.AppendUint32(private, uint32(f.SampleRate)), uint32(f.SampleRate*f.Channels))
		private = append(le.AppendUint16(private, uint16(f.Channels)), 8, 0, 0, 0)
	}
	return matroskaHeader(f.Audio, number(trackType, 2), element(codecPrivate, private),
		element(audio, number(frequency, math.Float64bits(float64(f.SampleRate))), number(channels, uint64(f.Channels))))
}

func cluster(b block) []byte {
	const cluster, timestamp, simpleBlock = 0x1f43b675, 0xe7, 0xa3
	head := []byte{0x81, 0, 0, 0} // track 1, at the cluster's time
	if b.key {
		head[3] = 0x80
	}
	return element(cluster, number(timestamp, uint64(max(0, b.stamp.Milliseconds()))), element(simpleBlock, head, b.data))
}

package track

import (
	"bytes"
	"fmt"

	"github.com/meridian-sfu/meridian/internal/media/rtpframe"
)

var startCode = []byte{0, 0, 0, 1}

// Decrypt returns the clear form of the data of an encrypted frame. It calls decrypt with the bytes that the publisher's cipher put
// out, and expects the bytes that went into it: each layer of a VP9 picture on its own, H.264 and H.265 with start codes of four
// bytes (livekit-client, src/e2ee/worker/FrameCryptor.ts), and any other frame as it is. decrypt may change its argument.
func (i Info) Decrypt(data []byte, decrypt func(frame []byte) ([]byte, error)) ([]byte, error) {
	c := codecOf(i.Codec)
	switch {
	case c == nil:
		return nil, codecError(i.Codec)
	case c.mime == VP9:
		return decryptLayers(data, decrypt)
	case c.mime == H264 || c.mime == H265:
		return decryptUnits(data, decrypt)
	}
	return decrypt(data)
}

func decryptLayers(data []byte, decrypt func([]byte) ([]byte, error)) (out []byte, err error) {
	var sizes []int
	for _, layer := range rtpframe.SplitSuperframe(data) {
		if layer, err = decrypt(layer); err != nil {
			return nil, err
		}
		out, sizes = append(out, layer...), append(sizes, len(layer))
	}
	if len(sizes) > 1 {
		out = rtpframe.AppendSuperframeIndex(out, sizes)
	}
	return out, nil
}

func decryptUnits(data []byte, decrypt func([]byte) ([]byte, error)) (out []byte, err error) {
	var stream []byte
	for len(data) > 0 {
		var unit []byte
		if unit, data = rtpframe.NextUnit(data); unit == nil {
			return nil, formatError("a NAL unit is longer than its frame")
		}
		stream = append(append(stream, startCode...), unit...)
	}
	if stream, err = decrypt(stream); err != nil {
		return nil, fmt.Errorf("track: decrypt: %w", err)
	}
	for unit := range bytes.SplitSeq(stream, startCode[1:]) {
		if unit = bytes.TrimRight(unit, "\x00"); len(unit) > 0 {
			out = rtpframe.AppendUnit(out, unit)
		}
	}
	return out, nil
}

package photo

import (
	"bytes"
	"encoding/binary"
	"image"
)

// orientation returns the tag Orientation of a JPEG (Exif 2.32 §4.6.4), by which a phone says how it was held. It is 1, upright, if there is none.
func orientation(data []byte) uint16 {
	const app1, startOfScan, orientationTag, entryBytes = 0xe1, 0xda, 0x0112, 12
	var tiff []byte
	rest, isJPEG := bytes.CutPrefix(data, []byte{0xff, 0xd8})
	for isJPEG && tiff == nil && len(rest) >= 4 && rest[0] == 0xff && rest[1] != startOfScan {
		end := min(len(rest), 2+max(2, int(binary.BigEndian.Uint16(rest[2:]))))
		if body, ok := bytes.CutPrefix(rest[4:end], []byte("Exif\x00\x00")); ok && rest[1] == app1 {
			tiff = body
		}
		rest = rest[end:]
	}
	if len(tiff) < 8 {
		return 1
	}
	var order binary.ByteOrder = binary.BigEndian
	if tiff[0] == 'I' {
		order = binary.LittleEndian
	}
	first := uint64(order.Uint32(tiff[4:]))
	if first+2 > uint64(len(tiff)) {
		return 1
	}
	entries := tiff[first+2:]
	for n := order.Uint16(tiff[first:]); n > 0 && len(entries) >= entryBytes; n, entries = n-1, entries[entryBytes:] {
		if order.Uint16(entries) == orientationTag {
			return order.Uint16(entries[8:])
		}
	}
	return 1
}

// upright turns and mirrors a square as an orientation says.
func upright(from *image.RGBA, orientation uint16) *image.RGBA {
	if orientation < 2 || orientation > 8 {
		return from
	}
	to := image.NewRGBA(from.Rect)
	for y := range Side {
		for x := range Side {
			fx, fy := x, y
			if orientation >= 5 {
				fx, fy = y, x
			}
			switch orientation {
			case 2, 8:
				fx = Side - 1 - fx
			case 4, 6:
				fy = Side - 1 - fy
			case 3, 7:
				fx, fy = Side-1-fx, Side-1-fy
			}
			to.SetRGBA(x, y, from.RGBAAt(fx, fy))
		}
	}
	return to
}

package videoheader

import "encoding/binary"

// AV1 returns the AV1CodecConfigurationRecord (AV1 Codec ISO Media File Format Binding §2.3.3) for a sequence header
// (AV1 bitstream specification §5.5), and the largest size of its pictures. The size is zero if the header is malformed.
func AV1(obu []byte) ([]byte, Size) {
	in := &bitReader{b: obu}
	in.skip(5)
	extended, sized := in.flag(), in.flag()
	if in.skip(1); extended {
		in.skip(8)
	}
	if sized && !in.overrun {
		_, used := binary.Uvarint(obu[in.at/8:])
		in.skip(8 * max(used, 0))
	}
	profile := in.take(3)
	if in.take(2) != 0 { // a still picture
		return nil, Size{}
	}
	level, tier := av1OperatingPoints(in)
	widthBits, heightBits := int(in.take(4))+1, int(in.take(4))+1
	s := Size{in.take(widthBits) + 1, in.take(heightBits) + 1}
	if in.flag() { // frame IDs
		in.skip(7)
	}
	in.skip(7) // coding tools
	orderHint := in.flag()
	if orderHint {
		in.skip(2)
	}
	screenContent := in.flag() // each frame chooses
	if !screenContent {
		screenContent = in.flag()
	}
	if screenContent && !in.flag() {
		in.skip(1)
	}
	if orderHint {
		in.skip(3)
	}
	in.skip(3) // filters
	color := av1Color(in, profile)
	if in.overrun {
		return nil, Size{}
	}
	return append([]byte{0x81, byte(profile<<5 | level), byte(tier<<7) | color, 0}, obu...), s
}

// av1OperatingPoints reads from the timing information to the last operating point, and returns the level and tier of the first.
func av1OperatingPoints(in *bitReader) (level, tier uint32) {
	delayBits := 0 // with a decoder model
	if in.flag() {
		if in.skip(64); in.flag() {
			in.golomb()
		}
		if in.flag() {
			delayBits = int(in.take(5)) + 1
			in.skip(42)
		}
	}
	displayDelay := in.flag()
	for i := range in.take(5) + 1 {
		in.skip(12)
		l, t := in.take(5), uint32(0)
		if l > 7 {
			t = in.take(1)
		}
		if i == 0 {
			level, tier = l, t
		}
		if delayBits > 0 && in.flag() {
			in.skip(2*delayBits + 1)
		}
		if displayDelay && in.flag() {
			in.skip(4)
		}
	}
	return level, tier
}

// av1Color reads color_config, and returns it as the record has it: |-|high depth|twelve bits|mono|sub x|sub y|position: 2|.
func av1Color(in *bitReader, profile uint32) byte {
	var twelve, mono, x, y, position uint32
	high := in.take(1)
	if profile == 2 && high == 1 {
		twelve = in.take(1)
	}
	if profile != 1 {
		mono = in.take(1)
	}
	const sRGB = 1<<16 | 13<<8 // primaries, transfer characteristics and matrix
	if rgb := in.flag() && in.take(24) == sRGB; !rgb || mono == 1 {
		in.skip(1) // range
		switch {
		case mono == 1 || profile == 0:
			x, y = 1, 1
		case twelve == 1:
			x = in.take(1)
			y = in.take(int(x))
		case profile == 2:
			x = 1
		}
	}
	if mono == 0 && y == 1 {
		position = in.take(2)
	}
	return byte(high<<6 | twelve<<5 | mono<<4 | x<<3 | y<<2 | position)
}

package fec

import (
	"github.com/klauspost/reedsolomon"

	"github.com/meridian-sfu/meridian/cascade/internal/wire"
)

// Limits of forward error correction (FEC).
const (
	MaxPackets     = wire.MaxWindow
	MaxSymbols     = 64                  // different symbols over a window
	maxSymbolBytes = wire.MaxSymbolBytes // largest symbol that can be protected
)

var (
	galois   reedsolomon.LowLevel
	products = newProducts()
)

func newProducts() (t [256][256]byte) {
	var all [256]byte
	for i := range all {
		all[i] = byte(i)
	}
	for c := range t {
		galois.GalMulSlice(byte(c), all[:], t[c][:])
	}
	return t
}

// coefficient returns the factor of a packet in the symbol with an index.
//
// The code is a systematic Reed–Solomon code with a Cauchy matrix over GF(2⁸), polynomial 0x11d. The parity symbol r is
// Σ symbol[c] / (x(r) + y(c)) with x(r) = 192 + r mod 64 and y(c) = c mod 192, where c is a link sequence number. Every
// square part of a Cauchy matrix can be inverted, so any m symbols recover any m packets that they all cover. Shorter
// packets are padded with zeros, which add nothing.
func coefficient(index int, seq uint32) byte {
	return inverse(byte(MaxPackets+index%MaxSymbols) ^ byte(seq%MaxPackets))
}

// inverse returns the inverse of an element, which must not be zero.
func inverse(v byte) byte { return reedsolomon.Inv(v) }

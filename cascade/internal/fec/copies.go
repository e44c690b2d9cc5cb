package fec

// MaxCopies is how often a packet of audio is sent in addition at most.
const MaxCopies = 4

// Limits of the number of copies of audio packets.
const (
	copyAll     = 0.3 // bytes of repair for each byte of media, beyond the share of a large link, from which on they do not limit the copies
	copyAtLeast = 1   // copies if few packets are sent …
	copyFewer   = 40  // … in a window; in a larger one, short parity symbols protect audio at a lower cost

	copyShare         = 0.25     // of the bytes for repair at most, or audio's share of the media: more would leave too little parity for several cameras
	audioAverageBytes = 64 << 10 // bytes of media over which the share of audio is averaged
)

// Copier decides how many copies a packet of audio has. It has no lock and no clock.
type Copier struct {
	mean  float64 // mean number of copies for each packet
	audio float64 // share of the latest bytes of media that were audio
	rest  float64 // fraction of a copy that the packets so far have left
}

// Plan sets the mean number of copies, from the bytes of repair for each byte of media, the plan for parity and the number
// of packets in a window. On a link with one call, single losses get no copies beside parity.
func (c *Copier) Plan(perByte float64, plan Plan, packets int) {
	bursty := plan.Bursty()
	c.mean = min((2+perByte)*surplus(perByte, copyAll)*bursty, MaxCopies)
	if most := max(copyShare, c.audio) * perByte; c.mean*c.audio > most {
		c.mean = most / c.audio
	}
	if packets < copyFewer {
		least := float64(copyAtLeast)
		if bursty == 0 && plan.needed() {
			least *= 1 - oneCall(perByte)
		}
		c.mean = max(c.mean, least)
	}
}

// Count notes a packet of media.
func (c *Copier) Count(audio bool, bytes int) {
	weight := float64(bytes) / audioAverageBytes
	if c.audio -= c.audio * weight; audio {
		c.audio += weight
	}
}

// Next returns how many copies the next packet has.
func (c *Copier) Next() int {
	c.rest += c.mean
	whole := int(c.rest)
	c.rest -= float64(whole)
	return whole
}

// surplus returns how far the bytes of repair for each byte of media exceed those of a large link: 0 for none, 1 for an
// excess of more.
func surplus(perByte, more float64) float64 {
	return min(max((perByte-RepairPercent/100.0)/more, 0), 1)
}

// oneCall returns how much a link with these bytes of repair for each byte of media is that of a single call: 0 from 1.7 Mbit/s of media on, where
// the whole budget is a fair price, and 1 up to 1.1 Mbit/s.
func oneCall(perByte float64) float64 { return min(max((perByte-0.6)/0.3, 0), 1) }

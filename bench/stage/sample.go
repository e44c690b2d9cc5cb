package stage

// Sample is the report of a page on the media it receives, at one moment. Counters only increase.
type Sample struct {
	At       int64    `json:"at"`            // milliseconds since 1970
	State    string   `json:"state"`         // of the connection, as named by the SDK
	Stall    int64    `json:"stall_ms"`      // maximum lateness of a timer of the page since the last sample
	CPU      float64  `json:"cpu_limited_s"` // seconds in which its encoder reduced the picture size because of the processor
	Estimate int64    `json:"estimate"`      // bits per second that it believes it can send
	Sources  []Source `json:"sources"`
}

// Source is what arrived from a participant's camera or microphone.
type Source struct {
	Who       string  `json:"who"`
	Kind      string  `json:"kind"`   // "video" or "audio"
	Shown     []int64 `json:"shown"`  // times at which frames were shown since the last sample, in milliseconds since 1970
	Delays    []int64 `json:"delays"` // age in milliseconds of those frames whose time could be read from the picture
	Paused    bool    `json:"paused"` // the server has announced that it is paused
	Packets   int64   `json:"packets"`
	Bytes     int64   `json:"bytes"` // including RTP headers
	Lost      int64   `json:"lost"`
	NACKs     int64   `json:"nacks"`
	PLIs      int64   `json:"plis"`
	Decoded   int64   `json:"decoded"`
	Width     int     `json:"width"`
	Freezes   int64   `json:"freezes"` // as counted by the browser
	Frozen    float64 `json:"frozen_s"`
	Samples   int64   `json:"samples"`
	Concealed int64   `json:"concealed"` // concealed samples while the participant spoke
	Silent    int64   `json:"silent"`    // concealed samples that are silent, including those that replace a voice after a longer gap
	Kept      int64   `json:"kept_ms"`   // sum of the buffering time of all samples
	Played    int64   `json:"played"`    // number of samples played
}

// packetOverhead is the overhead of an RTP packet in bytes: IPv4, UDP and the SRTP tag.
const packetOverhead = 20 + 8 + 10

// Wire returns the bytes of the source on the wire.
func (s Source) Wire() int64 { return s.Bytes + s.Packets*packetOverhead }

// Source returns what arrived from a participant's camera or microphone, or the zero Source.
func (s *Sample) Source(who, kind string) Source {
	for _, x := range s.Sources {
		if x.Who == who && x.Kind == kind {
			return x
		}
	}
	return Source{}
}

// Since returns the increase of a counter over the samples. A lower value than before means that the counter has restarted, because
// the client reconnected.
func Since(samples []Sample, who, kind string, counter func(Source) int64) (sum int64) {
	before, seen := int64(0), false
	for i := range samples {
		x := samples[i].Source(who, kind)
		if x.Packets == 0 {
			continue // temporarily missing
		}
		now := counter(x)
		if now < before {
			before = 0
		}
		if seen || i > 0 {
			sum += now - before
		}
		before, seen = now, true
	}
	return sum
}

// Window returns the samples of a period, including the last one before it.
func Window(samples []Sample, from, to int64) []Sample {
	first, last := 0, 0
	for i, s := range samples {
		if s.At <= from {
			first = i
		}
		if s.At <= to {
			last = i + 1
		}
	}
	return samples[min(first, last):last]
}

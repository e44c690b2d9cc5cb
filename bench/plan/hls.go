package plan

import (
	"slices"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
)

// HLS describes the live HLS of audiences that have more viewers than Audience.WebRTC.
type HLS struct {
	// CDN is a name of Prices.CDNs. Default: the alphabetically first.
	CDN string `yaml:"cdn"`
	// Renditions are the versions of the video, the smallest first. All viewers get the largest.
	Renditions []Rendition `yaml:"renditions"`
	// AudioRate is the bitrate of the audio in bits per second.
	AudioRate float64 `yaml:"audio_bits_per_second"`
	// Segment is the length of a segment in seconds.
	Segment float64 `yaml:"segment_seconds"`
	// Caches is the number of the CDN's caches that fetch each segment from the origin.
	Caches float64 `yaml:"origin_fetches"`
}

// Rendition is a version of the video of an HLS stream.
type Rendition struct {
	Height  int     `yaml:"height"` // pixels
	Bitrate float64 `yaml:"bits_per_second"`
}

// defaultHLS returns what a node makes of a composition at 720p (services/recording/internal/hls). Caches is an assumption.
func defaultHLS() HLS {
	return HLS{Renditions: []Rendition{{180, 375e3}, {360, 1060e3}, {720, 8 * composedVideo}}, AudioRate: 8 * composedSound, Segment: 1, Caches: 10}
}

const (
	// requestsPerSegment is what a player asks for each segment: the playlist (RFC 8216 §6.3.4), and the segment with audio and video.
	requestsPerSegment = 2
	// responseBytes is an assumption for what a response has beside media: its headers, and the playlist or the boxes of fMP4.
	responseBytes = 1000
	// composedHeight is the height at which ServiceCosts has the costs of composing.
	composedHeight = 720
)

func (h HLS) validate(used bool, prices Prices) error {
	check := problems.List{Prefix: "hls."}
	_, _, known := prices.cdn(h.CDN)
	check.Require(known || h.CDN == "", "cdn: %q is not in the price table (%s)%s", h.CDN, names(prices.CDNs), suggest(h.CDN, prices.CDNs))
	check.Require(known || h.CDN != "" || !used, "cdn: the price table has none: add `cdns` to it, as in 'meridian plan --print-prices'")
	if !used && h.Renditions == nil {
		return check.Err()
	}
	check.Require(len(h.Renditions) > 0, "renditions: at least one is needed")
	for i, r := range h.Renditions {
		check.Require(r.Height > 0 && r.Height <= 4320 && amount(r.Bitrate) && r.Bitrate >= 10e3,
			"renditions: number %d needs a height of 1 to 4320, and bits_per_second of 10000 or more", i+1)
		check.Require(i == 0 || r.Height > h.Renditions[i-1].Height, "renditions: from the smallest to the largest, but number %d is not higher than the one before", i+1)
	}
	check.Require(amount(h.AudioRate) && h.AudioRate > 0, "audio_bits_per_second must be positive")
	check.Require(h.Segment >= 1 && h.Segment <= 10, "segment_seconds must be 1 to 10, not %g", h.Segment)
	check.Require(amount(h.Caches) && h.Caches >= 1, "origin_fetches must be 1 or more, not %g", h.Caches)
	return check.Err()
}

// media returns the bytes per second of each rendition, with its audio. An event without cameras has one, with only audio.
func (h HLS) media(a Audience) []float64 {
	if a.Cameras == 0 {
		return []float64{h.AudioRate / 8}
	}
	all := make([]float64, len(h.Renditions))
	for i, r := range h.Renditions {
		all[i] = (r.Bitrate + h.AudioRate) / 8
	}
	return all
}

// requests returns the requests per second of a player.
func (h HLS) requests() float64 { return requestsPerSegment / h.Segment }

// viewer returns the bytes per second that the CDN serves to a viewer.
func (h HLS) viewer(a Audience) float64 {
	all := h.media(a)
	return all[len(all)-1] + h.requests()*responseBytes
}

// origin returns the bytes per second that the CDN fetches during an event. It never fetches more than it serves.
func (h HLS) origin(a Audience) float64 {
	all := h.media(a)
	return min(h.Caches*(sum(all)+float64(len(all))*h.requests()*responseBytes), a.hlsViewers()*h.viewer(a))
}

// cores returns the cores that compose an event. Each rendition is assumed to cost in proportion to its pixels.
func (h HLS) cores(a Audience, s ServiceCosts) float64 {
	if a.Cameras == 0 {
		return s.compose(0)
	}
	pixels := 0.0
	for _, r := range h.Renditions {
		pixels += float64(r.Height*r.Height) / (composedHeight * composedHeight)
	}
	return s.compose(a.Cameras) * max(1, pixels)
}

// flows returns the load of one event's HLS, which is composed and served in the region of its stage. It is a recording, so its tracks
// are stored, and its segments count as a composed file does.
func (h HLS) flows(a Audience, m Media, names []string, c Calibration) flows {
	f := newFlows(len(names))
	if a.hlsViewers() > 0 {
		segments := sum(h.media(a))
		f.loads[slices.Index(names, a.From)] = Load{ComposeCores: h.cores(a, c.Services), OriginBytes: h.origin(a), StoredBytes: segments, DiskBytes: 2 * segments}
		Recording{}.add(&f, m, a.call(names), 1, c)
	}
	return f
}

// UsesCDN reports whether any viewer gets HLS.
func (in Input) UsesCDN() bool {
	return slices.ContainsFunc(in.Audiences, func(a Audience) bool { return a.hlsViewers() > 0 })
}

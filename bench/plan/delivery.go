package plan

import (
	"bytes"
	"fmt"
	"io"
	"slices"
)

// Delivery compares the ways in which the audiences of a scenario can get their video.
type Delivery struct {
	WebRTC  Way `json:"webrtc_alone"`
	CDN     Way `json:"cdn_alone"`
	Planned Way `json:"as_planned"`

	PricesOf string   `json:"cdn_prices_of"` // the CDN, with the date and the source of its prices
	Assumed  []string `json:"assumed"`       // the figures that were not measured
}

// Way is the whole plan, with its calls, for one way of delivery.
type Way struct {
	Nodes int     `json:"nodes_at_peak"`
	Mesh  float64 `json:"mesh_cost"` // all but the CDN
	CDN   CDNBill `json:"cdn,omitzero"`
	Total float64 `json:"total_cost"`

	// The following are those of all audiences at once.
	WebRTCViewers  float64 `json:"webrtc_viewers_at_peak"`
	HLSViewers     float64 `json:"hls_viewers_at_peak"`
	OriginBps      float64 `json:"origin_bps_at_peak"`
	ComposeCores   float64 `json:"compose_cores_at_peak"` // for HLS
	TranscodeCores float64 `json:"transcode_cores_at_peak"`
}

// CompareDelivery prices a valid input by WebRTC alone, by a CDN alone, and as it is. It returns nil without audiences, or without a CDN.
func CompareDelivery(in Input, c Calibration, prices Prices) *Delivery {
	with := func(webRTC *float64) Input {
		changed := in
		changed.Audiences = slices.Clone(in.Audiences)
		for i := range changed.Audiences {
			changed.Audiences[i].WebRTC = webRTC
		}
		return changed
	}
	cdnAlone := with(new(0.0))
	if len(in.Audiences) == 0 || cdnAlone.Validate(prices) != nil {
		return nil
	}
	name, cdn, _ := prices.cdn(in.HLS.CDN)
	d := &Delivery{
		WebRTC: with(nil).way(c, prices), CDN: cdnAlone.way(c, prices), Planned: in.way(c, prices),
		PricesOf: fmt.Sprintf("%s %s (%s)", name, cdn.Date, cdn.Source),
		Assumed: []string{
			"all HLS viewers get the largest of `hls.renditions` at its full bitrate",
			fmt.Sprintf("the CDN fetches each segment %g times (`hls.origin_fetches`)", in.HLS.Caches),
			"renditions cost CPU in proportion to their pixels",
		},
	}
	if slices.ContainsFunc(in.Audiences, func(a Audience) bool { return a.Encoder != nil && a.Encoder.Cores == 0 }) {
		d.Assumed = append(d.Assumed, "the CPU of transcoding, taken as that of 720p on the reference machine (`encoder.cores` takes what `meridian bench ingress` measures)")
	}
	return d
}

func (in Input) way(c Calibration, prices Prices) Way {
	p := Make(in, c, prices)
	c, _ = c.WithServices()
	w := Way{Mesh: p.Total - p.CDNCost, CDN: p.CDN, Total: p.Total}
	for _, r := range p.Regions {
		w.Nodes, w.OriginBps, w.TranscodeCores = w.Nodes+r.Peak, w.OriginBps+8*r.Load.OriginBytes, w.TranscodeCores+r.Load.TranscodeCores
	}
	for _, a := range in.Audiences {
		w.WebRTCViewers, w.HLSViewers = w.WebRTCViewers+a.atOnce()*(a.viewers()-a.hlsViewers()), w.HLSViewers+a.atOnce()*a.hlsViewers()
		if a.hlsViewers() > 0 {
			w.ComposeCores += a.atOnce() * in.HLS.cores(a, c.Services)
		}
	}
	return w
}

// WriteDelivery writes the comparison of a plan as Markdown, or nothing if it is nil.
func (p Plan) WriteDelivery(w io.Writer, d *Delivery) error {
	if d == nil {
		return nil
	}
	var b bytes.Buffer
	b.WriteString("\nAudiences by WebRTC, or as HLS by a CDN (`webrtc_viewers` divides them):\n\n| | WebRTC alone | CDN alone | as planned |\n|---|---|---|---|\n")
	row := func(name string, format func(float64) string, of func(Way) float64) {
		fmt.Fprintf(&b, "| %s |", name)
		for _, way := range []Way{d.WebRTC, d.CDN, d.Planned} {
			cell := "–"
			if v := of(way); v > 0 {
				cell = format(v)
			}
			fmt.Fprintf(&b, " %s |", cell)
		}
		b.WriteString("\n")
	}
	whole := func(v float64) string { return fmt.Sprintf("%.0f", v) }
	money := ", " + p.Currency + " a month"
	row("WebRTC viewers at peak", whole, func(w Way) float64 { return w.WebRTCViewers })
	row("HLS viewers at peak", whole, func(w Way) float64 { return w.HLSViewers })
	row("nodes at peak", whole, func(w Way) float64 { return float64(w.Nodes) })
	row("cores that compose HLS", threeDigits, func(w Way) float64 { return w.ComposeCores })
	if d.Planned.TranscodeCores > 0 {
		row("cores that transcode", threeDigits, func(w Way) float64 { return w.TranscodeCores })
	}
	row("origin to CDN at peak", bits, func(w Way) float64 { return w.OriginBps })
	row("origin to CDN, GB a month", threeDigits, func(w Way) float64 { return w.CDN.OriginGB })
	row("CDN to viewers, GB a month", threeDigits, func(w Way) float64 { return w.CDN.GB })
	row("CDN requests, millions a month", threeDigits, func(w Way) float64 { return w.CDN.Requests / 1e6 })
	row("mesh"+money, Money, func(w Way) float64 { return w.Mesh })
	row("CDN traffic"+money, Money, func(w Way) float64 { return w.CDN.TrafficCost })
	row("CDN requests"+money, Money, func(w Way) float64 { return w.CDN.RequestCost })
	row("**all"+money+"**", Money, func(w Way) float64 { return w.Total })
	fmt.Fprintf(&b, "\nCDN prices: %s. Assumed, and not measured:\n\n", d.PricesOf)
	for _, text := range d.Assumed {
		fmt.Fprintf(&b, "- %s\n", text)
	}
	_, err := b.WriteTo(w)
	return err
}

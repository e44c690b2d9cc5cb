package call

import (
	"fmt"
	"slices"

	"github.com/meridian-sfu/meridian/internal/session"
)

// Networks lists the kinds of network by which statistics are grouped.
var Networks = []string{"wifi", "cellular", "ethernet", "unknown"}

// Quality is the mean quality of one user's connection during a call.
type Quality struct {
	Call     string  `json:"call"`
	User     string  `json:"user"`
	Region   string  `json:"region"`
	Network  string  `json:"network"`
	Reported bool    `json:"reported"` // by the user's device, which replaces what nodes measured, except for the outages
	Loss     float64 `json:"loss"`     // share of the audio packets, 0 to 1
	JitterMs float64 `json:"jitter_ms"`
	DelayMs  float64 `json:"delay_ms"` // round trip to the node, or on a direct path to the other user
	Freezes  int     `json:"freezes"`  // of the video: received if Reported, else sent
	MOS      float64 `json:"mos"`      // 1 to 5

	ConnectedMs int64 `json:"connected_ms"`         // the time in the call without an outage
	OutageMs    int64 `json:"outage_ms"`            // the time for which the user was in the call, but nothing came from the user's device
	BridgedMs   int64 `json:"bridged_ms,omitempty"` // the time for which the mesh was away, but the device heard the other user on a direct path
}

// Check returns an error that names the first field out of its range.
func (q *Quality) Check() error {
	for _, f := range []struct {
		name        string
		value, most float64
	}{
		{"loss", q.Loss, 1},
		{"jitter_ms", q.JitterMs, 60_000},
		{"delay_ms", q.DelayMs, 60_000},
		{"freezes", float64(q.Freezes), 1e6},
		{"bridged_ms", float64(q.BridgedMs), 1e9},
	} {
		if f.value < 0 || f.value > f.most {
			return fmt.Errorf("%s is %g, but must be 0 to %g", f.name, f.value, f.most)
		}
	}
	if !slices.Contains(Networks, q.Network) {
		return fmt.Errorf("network is %.32q, but must be one of %v", q.Network, Networks)
	}
	return nil
}

// Score sets MOS from loss, jitter and delay by the E-model (ITU-T G.107: Annex B, and Ie-eff for random loss), with the delay term of Cole and
// Rosenbluth, "Voice over IP performance monitoring" (2001). The one-way delay is half the round trip, twice the jitter, and 40 ms of codec and buffers.
func (q *Quality) Score() {
	const robustness = 25.1 // Bpl of G.711 with concealment (ITU-T G.113, Appendix I); there is none for Opus
	delay, loss := q.DelayMs/2+2*q.JitterMs+40, 100*q.Loss
	r := 93.2 - 0.024*delay - 0.11*max(0, delay-177.3) - 95*loss/(loss+robustness)
	q.MOS = 1
	if r > 0 {
		q.MOS = max(1, 1+0.035*r+7e-6*r*(r-60)*(100-r))
	}
}

// WithOutages returns the quality as it is shown. q has the MOS of Score, and all outages that nodes saw. In the result, bridged time is no outage,
// and MOS is the mean over the whole time, in which an outage counts as 1.
func (q *Quality) WithOutages() Quality {
	v := *q
	v.BridgedMs = min(v.BridgedMs, v.OutageMs)
	v.ConnectedMs, v.OutageMs = v.ConnectedMs+v.BridgedMs, v.OutageMs-v.BridgedMs
	if v.OutageMs > 0 {
		v.MOS = session.Totals{MeasuredMs: v.ConnectedMs, OutageMs: v.OutageMs, Score: v.MOS * float64(v.ConnectedMs)}.MOS()
	}
	return v
}

package rtpstream

// Layers identifies a spatial and a temporal layer. In a demand it includes all lower layers.
type Layers struct{ Spatial, Temporal uint8 }

// AllTemporal and AllSpatial select every layer.
const (
	AllTemporal = 255
	AllSpatial  = 255
)

// AllLayers selects all layers of an encoding.
var AllLayers = Layers{Spatial: AllSpatial, Temporal: AllTemporal}

// Union returns the higher layers of both.
func (l Layers) Union(o Layers) Layers {
	return Layers{max(l.Spatial, o.Spatial), max(l.Temporal, o.Temporal)}
}

// Intersect returns the lower layers of both.
func (l Layers) Intersect(o Layers) Layers {
	return Layers{min(l.Spatial, o.Spatial), min(l.Temporal, o.Temporal)}
}

// Has reports whether l includes a layer.
func (l Layers) Has(spatial, temporal uint8) bool {
	return spatial <= l.Spatial && temporal <= l.Temporal
}

// LayerGate selects the packets of one stream that belong to the layers its consumer wants and can decode.
//
//	wanted    T2         T0           T2             S2             S0
//	picture   0  2  1  2 │0  2  1  2  │0  2  1y 2y   │0 … K         │0 …
//	passes    0  2  1  2 │0           │0     1  2    │0 … K with S2 │0 without S1, S2
//
// A temporal layer is dropped at once, and added at a picture that does not depend on anything left out (y). A spatial layer is
// dropped with the next picture and added with the next keyframe (K). LayerGate is pure. The zero value passes the base layer.
type LayerGate struct {
	want, now Layers
	picture   uint64 // ExtTimestamp of the newest picture
}

// Open starts with layers l, for a consumer that can decode any packet that comes next.
func (g *LayerGate) Open(l Layers) { *g = LayerGate{want: l, now: l} }

// Want sets the layers to pass from now on.
func (g *LayerGate) Want(l Layers) {
	g.want = l
	g.now.Temporal = min(g.now.Temporal, l.Temporal)
}

// Lose records that a packet of a spatial layer passed the gate but was not sent, although others depend on it. Until the next
// keyframe only lower spatial layers pass. The lowest layer continues.
func (g *LayerGate) Lose(spatial uint8) {
	if spatial > 0 {
		g.now.Spatial = min(g.now.Spatial, spatial-1)
	}
}

// Now returns the layers that currently pass.
func (g *LayerGate) Now() Layers { return g.now }

// Pass reports whether p passes, or would pass after a keyframe.
func (g *LayerGate) Pass(p *Packet) (pass, needsKeyframe bool) {
	if p.ExtTimestamp > g.picture {
		g.picture = p.ExtTimestamp
		g.now.Spatial = min(g.now.Spatial, g.want.Spatial)
	}
	switch {
	case p.ExtTimestamp < g.picture: // late
	case p.Keyframe:
		g.now = g.want
	case g.now.Temporal < g.want.Temporal:
		g.rise(p)
	}
	needsKeyframe = p.Spatial > g.now.Spatial && g.want.Has(p.Spatial, p.Temporal)
	return g.now.Has(p.Spatial, p.Temporal), needsKeyframe
}

// rise adds higher temporal layers if they can start with p.
func (g *LayerGate) rise(p *Packet) {
	to := p.RiseTo
	switch {
	case !p.Described:
		to = p.Temporal
	case p.Spatial > 0 || !p.FrameStart || p.RiseFrom > g.now.Temporal:
		return
	}
	g.now.Temporal = max(g.now.Temporal, min(to, g.want.Temporal))
}

// Last reports whether p is the last packet of its picture that passes.
func (g *LayerGate) Last(p *Packet) bool { return p.Marker || p.FrameEnd && p.Spatial == g.now.Spatial }

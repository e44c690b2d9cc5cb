package media

import (
	"time"

	"github.com/meridian-sfu/meridian/sfu/transport"
)

// RenewConsent has the checks of a connection's consent (RFC 7675) sent with the client's other packets. It is called before UseWriter.
func (in *Uplink) RenewConsent(of *transport.Conn) { in.consent = of }

// checkConsent sends a check on each connection of the client, if that is due. It runs with control, so it may be half a tick early.
func (g *Downlink) checkConsent(now time.Duration, out *outBatch) {
	interval, uplinks := g.forwarder.cfg.ConsentInterval, g.uplinks.Load()
	if now < g.nextConsent || interval == 0 || uplinks == nil {
		return
	}
	g.nextConsent = now + interval - idleTick/2
	for _, in := range *uplinks {
		o := in.out.Load()
		if o == nil || in.consent == nil {
			continue
		}
		if path := o.Destination.Load(); path != nil {
			start := out.makeRoom(transport.MaxCheckBytes)
			if out.sealed = in.consent.AppendCheck(out.sealed, path, g.forwarder.Now()); len(out.sealed) > start {
				out.sendAlone(path, start)
			}
		}
	}
}

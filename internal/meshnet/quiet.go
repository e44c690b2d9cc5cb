package meshnet

import (
	"slices"
	"time"

	"github.com/quic-go/quic-go"
)

// A node has a gossip connection to every member, and control connections to many. Most are unused most of the time, so both kinds are quiet: they
// send a keep-alive only every quietKeepAlive. QUIC's idle timeout has to be longer than that, so closeUnanswered applies Config.IdleTimeout to the
// connections that are being used. The side that dials sets the timeouts of the other kinds, since QUIC takes the shorter of both (RFC 9000 §10.1).
const (
	quietKeepAlive = 25 * time.Second // NATs and firewalls forget a flow after 30 s at the earliest.
	quietTimeout   = time.Minute
)

func (a ALPN) quiet() bool { return a == ALPNControl || a == ALPNGossip }

// quietQUIC is the configuration of the listener, and of the quiet connections that this node dials.
func (c Config) quietQUIC() *quic.Config {
	q := c.quic()
	q.KeepAlivePeriod, q.MaxIdleTimeout = max(c.KeepAlive, quietKeepAlive), max(c.IdleTimeout, quietTimeout)
	return q
}

// traffic is what closeUnanswered last saw of a connection.
type traffic struct {
	sent, received uint64
	owedSince      time.Time // when packets were first seen to be sent without any being received, or zero
}

// closeUnanswered closes the quiet connections whose packets have had no answer for Config.IdleTimeout, until the network ends.
func (n *Network) closeUnanswered() {
	tick := time.NewTicker(n.cfg.KeepAlive)
	defer tick.Stop()
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-tick.C:
		}
		now := time.Now()
		for _, c := range slices.DeleteFunc(n.conns.snapshot(), func(c *Conn) bool { return !c.alpn.quiet() }) {
			if c.traffic.overdue(c.qc.ConnectionStats(), now, n.cfg.IdleTimeout-n.cfg.KeepAlive) {
				_ = c.Close(codeUnanswered, "no answer in time")
			}
		}
	}
}

// overdue takes the counters of a connection. A lone acknowledgement needs no answer, whereas QUIC repeats what does. So an answer is owed
// from the second packet on.
func (t *traffic) overdue(s quic.ConnectionStats, now time.Time, patience time.Duration) bool {
	switch {
	case s.PacketsReceived != t.received:
		*t = traffic{sent: s.PacketsSent, received: s.PacketsReceived}
	case s.PacketsSent < t.sent+2:
	case t.owedSince.IsZero():
		t.owedSince = now
	}
	return !t.owedSince.IsZero() && now.Sub(t.owedSince) >= patience
}

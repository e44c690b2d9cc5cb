package media

// Traffic counts the SRTP packets of one client at their full length: with header, padding and authentication tag, and with retransmissions and
// probes. It leaves out RTCP, STUN, DTLS with its data channels, and the headers of IP, UDP, TCP and TURN.
type Traffic struct {
	BytesIn  uint64 // authenticated, non-duplicate packets from the client
	BytesOut uint64 // packets encrypted for the client, delivered or not
}

// Traffic returns what all connections of the client have carried. It takes no lock, and may be called after Close.
func (g *Downlink) Traffic() Traffic {
	t := Traffic{BytesOut: g.sentBytes.Load()}
	if p := g.uplinks.Load(); p != nil {
		for _, in := range *p {
			t.BytesIn += in.receivedBytes.Load()
		}
	}
	return t
}

package agents

import (
	"net/netip"
	"time"
)

const (
	arrivalRate  = 20 // workers a second from one address, which may be that of a whole cluster
	arrivalBurst = maxPerAddress
	maxAddresses = 4 * maxWorkers // that are remembered
	tooOften     = "workers from this address connect too often: wait a few seconds"
)

// warnOnce logs a refusal, but only one for each address in a few seconds.
func (a *Agents) warnOnce(from netip.Addr, problem string) {
	if a.warnings.Allow(from, 1, time.Now()) {
		a.log.Warn("agent workers refused", "address", from.String(), "err", problem)
	}
}

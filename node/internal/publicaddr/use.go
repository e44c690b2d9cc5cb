package publicaddr

import (
	"context"
	"net/netip"
)

// Use sets Deps.Nodes, Test and Changed, before First and Run. It breaks a cycle: they need the mesh, which starts with
// the address that the finder has stored.
func (f *Finder) Use(
	nodes func(context.Context) ([]Report, bool), test func(context.Context, netip.Addr, Senders) bool, changed func(),
) {
	f.deps.Nodes, f.deps.Test, f.deps.Changed = nodes, test, changed
}

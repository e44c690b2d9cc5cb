package calls

import (
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// This file keeps an event from reaching a device twice. A user's shard nodes have the acknowledgements for a device
// that connects again. The node of a call has the receipts of the users whom it pushes to, and passes them on for its
// successor. Without its receipt, an event may be repeated.

const maxReceipts = 4096 // of a call

// receipt says that a device has acknowledged an event, or that its push service has taken it.
type receipt struct {
	Event  string `json:"event"`
	User   string `json:"user"`
	Device string `json:"device"`
	Pushed bool   `json:"pushed,omitempty"`
}

func (e *entry) has(r receipt) bool { return slices.Contains(e.receipts, r) }

// acknowledged reports whether a device of the user has acknowledged an event of a call.
func (p *person) acknowledged(e *entry, event, device string) bool {
	r := receipt{Event: event, User: p.id, Device: device}
	return e.has(r) || slices.Contains(p.receipts, r)
}

func (dv *delivery) callOfLocked(r receipt) *entry {
	id, _, _ := strings.Cut(r.Event, ":")
	if e := dv.board.calls[id]; e != nil && e.record.Of(r.User) != nil {
		return e
	}
	return nil
}

// shareReceiptLocked takes a receipt that was made on this node, and tells those who need it.
func (dv *delivery) shareReceiptLocked(r receipt) {
	n := &notice{Receipts: []receipt{r}}
	dv.takeReceiptLocked(r)
	if p := dv.users.people[r.User]; p != nil && !r.Pushed {
		dv.gatherReceiptLocked(p.shard, r)
		if e := dv.callOfLocked(r); e != nil && (p.user == nil || hasAddress(p.user)) {
			dv.messenger.sendLocked(e.node(), n)
		}
	}
}

func (dv *delivery) gatherReceiptLocked(nodes []mesh.NodeID, r receipt) {
	dv.messenger.gatherLocked(nodes, func(n *notice) { n.Receipts = append(n.Receipts, r) })
}

func (dv *delivery) takeReceiptLocked(r receipt) {
	if p := dv.users.people[r.User]; p != nil && !r.Pushed && !slices.Contains(p.receipts, r) {
		p.receipts, p.receiptsAt = append(p.receipts[max(0, len(p.receipts)+1-maxUserReceipts):], r), dv.clock.Now()
	}
	e := dv.callOfLocked(r)
	if e == nil || len(e.receipts) >= maxReceipts || e.has(r) {
		return
	}
	if e.receipts = append(e.receipts, r); e.node() != dv.self || e.pushes[r.User] == nil {
		return
	}
	holders := dv.replicas.records.Holders(e.record.ID)
	if r.Pushed { // A successor that lacked it would not end the ring on the device. It goes again below, because it may overtake its call.
		for _, node := range holders {
			dv.messenger.sendLocked(node, &notice{Receipts: []receipt{r}})
		}
	}
	dv.gatherReceiptLocked(holders, r)
}

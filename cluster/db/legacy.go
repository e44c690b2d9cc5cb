package db

import "context"

// Legacy exchanges the placement with nodes of release 0.3, which know it only from the messages of calls.
type Legacy interface {
	// AskPlacement passes what each other member knows to LearnFrom. It fails if one that is not gone has not answered.
	AskPlacement(ctx context.Context) error
	// TellPlacement sends this node's placement to the others. It does not block.
	TellPlacement()
}

// UseLegacy sets the exchange. It is called before Run.
func (d *DB) UseLegacy(l Legacy) { d.legacy.Store(&l) }

// LearnFrom takes the placement in a message. A node of release 0.3 names calls.database_node as a host without a time.
func (d *DB) LearnFrom(p Placement) {
	if p.Host.Since.IsZero() {
		p.Host = host{}
	}
	if p != (Placement{}) {
		d.learn(p)
	}
}

// askLastRelease learns what such nodes know, before this one creates a file.
func (d *DB) askLastRelease(ctx context.Context) error {
	if l := d.legacy.Load(); l != nil && d.raft.Mixed() {
		return (*l).AskPlacement(ctx)
	}
	return nil
}

func (d *DB) tellLastRelease() {
	if l := d.legacy.Load(); l != nil && d.raft.Mixed() {
		(*l).TellPlacement()
	}
}

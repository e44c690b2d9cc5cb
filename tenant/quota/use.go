package quota

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Usage is what runs on this node. Its methods are the fields of Deps with the same names.
type Usage interface {
	Present(context.Context, Place) bool
	Recordings() []Place
	Bytes() map[mesh.Project]Bytes
	Subscribers(func(id mesh.Project, used, wish int64) (ceiling int64))
}

// Use sets what runs on this node, before Run. It breaks a cycle: rooms and recordings take their places here.
func (q *Quota) Use(u Usage) {
	q.deps.Present, q.deps.Recordings = u.Present, u.Recordings
	q.deps.Bytes, q.deps.Subscribers = u.Bytes, u.Subscribers
}

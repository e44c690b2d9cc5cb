package directory

import (
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/internal/trace"
)

// openTraceLimit is how long a room may stay provisional until its trace ends with an error.
const openTraceLimit = 30 * time.Second

var errStillProvisional = errors.New("directory: the room is still provisional")

// openTrace traces the opening of a room on this node, as part of the join that opened it. It ends when this node owns the room or has the owner's
// snapshot. The zero value traces nothing.
type openTrace struct {
	span  *trace.Span
	since time.Time
}

// traceOpening begins the trace. It is called before the room's goroutine starts.
func (r *room) traceOpening(join *trace.Span) {
	if r.openTrace.span = join.Child("directory.open"); r.openTrace.span != nil {
		r.openTrace.span.Set("room", r.name.LogValue().String())
		r.openTrace.since = time.Now()
	}
}

// endOpenTrace ends the trace, if there is one.
func (r *room) endOpenTrace(err error) {
	if r.openTrace.span != nil {
		r.openTrace.span.Set("role", string(r.currentRole()))
		r.openTrace.span.End(err)
		r.openTrace = openTrace{}
	}
}

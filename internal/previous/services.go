package previous

import (
	"context"
	"io"
	"maps"

	"github.com/meridian-sfu/meridian/internal/cluster"
)

// These methods have the messages that the previous release has.
func init() {
	maps.Copy(protocols, map[string]protocol{
		"admission/ask":       {stream: "admission"},
		"agents/call":         {stream: "agents"},
		"challenge/share":     {stream: "challenge"},
		"reachability/test":   {stream: "knock"},
		"revocation/exchange": {stream: "revocation"},
		"revocation/store":    {stream: "revocation", outgoing: true},
		"survey/view":         {stream: "survey"},
		"handover/move":       {stream: "handover", client: newRaw, server: newRaw},
		// The previous release serves signalling, WHIP and WHEP under both names.
		"handoff/http": {stream: "client-signal/1", alias: "client-whip/1", client: newRaw, server: newRaw},
	})
}

// raw is the pipe of a cluster.ConnMethod. Its messages are the bytes of the stream, as they come.
type raw struct{ *framed }

func newRaw(ctx context.Context, s io.ReadWriteCloser, _ cluster.Route) cluster.Pipe {
	return raw{&framed{ctx: ctx, stream: s}}
}

func (r raw) Send(b []byte) error {
	_, err := r.stream.Write(b)
	return explain(r.ctx, err)
}

func (r raw) Receive() ([]byte, error) {
	b := make([]byte, 4<<10)
	n, err := r.stream.Read(b)
	if n > 0 {
		err = nil // The next Read returns it again.
	}
	return b[:n], explain(r.ctx, err)
}

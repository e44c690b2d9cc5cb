package test

import (
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// otlpReceiver is an OpenTelemetry collector. It keeps the received spans by trace, each as "node: name".
type otlpReceiver struct {
	mu     sync.Mutex
	traces map[string]map[string]*tracepb.Span // guarded by mu
}

func (o *otlpReceiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var m collector.ExportTraceServiceRequest
	if err == nil {
		err = proto.Unmarshal(body, &m)
	}
	if err != nil || r.URL.Path != "/v1/traces" {
		http.Error(w, "no traces", http.StatusBadRequest)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, rs := range m.GetResourceSpans() {
		node := ""
		for _, a := range rs.GetResource().GetAttributes() {
			if a.GetKey() == "service.instance.id" {
				node = a.GetValue().GetStringValue()
			}
		}
		for _, ss := range rs.GetScopeSpans() {
			for _, span := range ss.GetSpans() {
				id := string(span.GetTraceId())
				if o.traces[id] == nil {
					o.traces[id] = map[string]*tracepb.Span{}
				}
				o.traces[id][node+": "+span.GetName()] = span
			}
		}
	}
}

// find returns the trace that has all these spans.
func (o *otlpReceiver) find(names ...string) map[string]*tracepb.Span {
	o.mu.Lock()
	defer o.mu.Unlock()
next:
	for _, spans := range o.traces {
		for _, name := range names {
			if spans[name] == nil {
				continue next
			}
		}
		return spans
	}
	return nil
}

func (o *otlpReceiver) seen() (all [][]string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, spans := range o.traces {
		var names []string
		for name := range spans {
			names = append(names, name)
		}
		all = append(all, names)
	}
	return all
}

// The spans of a join form one trace across all nodes involved.
func TestJoinIsTracedAcrossNodes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		receiver := &otlpReceiver{traces: map[string]map[string]*tracepb.Span{}}
		server := testbubble.Serve(t, receiver)
		nodes := startMeshWith(t, func(c *node.Config) { c.Trace.URL = server.URL + "/v1/traces" }, "us-east", "eu-west")

		// The first participant opens the room on the node that is not the group's leader, so that the claim crosses the mesh.
		leader, other := nodes[0], nodes[1]
		if leader.ownership.Status().Leader == other.cfg.ID {
			leader, other = other, leader
		}
		l, o := string(leader.cfg.ID)+": ", string(other.cfg.ID)+": "
		expect := func(names ...string) map[string]*tracepb.Span {
			t.Helper()
			require.Eventually(t, func() bool { return receiver.find(names...) != nil }, patience(t), 20*time.Millisecond, "no trace has %q", names)
			return receiver.find(names...)
		}
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("seen: %q", receiver.seen())
			}
		})
		alice := join(t, other, "call", "alice", personOptions{})
		expect(o+"join", o+"room.join", o+"directory.open", o+"ownership.claim", l+"ownership.commit", o+"negotiate", o+"connect", o+"media.in")

		bob := join(t, leader, "call", "bob", personOptions{single: true})
		bob.gets(t, alice)
		spans := expect(l+"join", l+"room.join", l+"directory.open", o+"directory.attach", l+"negotiate", l+"connect", l+"media.in", l+"media.out")
		require.Equal(t, spans[l+"directory.open"].GetSpanId(), spans[o+"directory.attach"].GetParentSpanId())
		require.Equal(t, spans[l+"join"].GetSpanId(), spans[l+"connect"].GetParentSpanId())
		require.Empty(t, spans[l+"join"].GetParentSpanId())
		require.LessOrEqual(t, spans[l+"connect"].GetEndTimeUnixNano(), spans[l+"media.out"].GetEndTimeUnixNano())
	})
}

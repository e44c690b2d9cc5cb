package previous

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// unconnected is the network of a node that is alone.
type unconnected struct{ cluster.Network }

func (unconnected) NodeID() mesh.NodeID { return "a" }

func (unconnected) HandleService(string, func(mesh.NodeID, io.ReadWriteCloser)) {}

// noRecorder knows no recordings.
type noRecorder struct{}

func (noRecorder) Open() []*json.RawMessage                            { return nil }
func (noRecorder) Take(mesh.NodeID, *json.RawMessage) *json.RawMessage { return nil }
func (noRecorder) Deleted(mesh.NodeID, string)                         {}

// newEchoingRecordings returns a handler whose methods answer with their names and requests.
func newEchoingRecordings() Handler {
	log := slog.New(slog.DiscardHandler)
	p := NewRecordings[json.RawMessage](cluster.New(cluster.Deps{Net: unconnected{}}, log), noRecorder{}, log)
	for _, method := range []string{"create", "list", "purge", "read", "delete", "stop", "streams", "layout"} {
		p.handle(cluster.Route{Method: method}, func(_ context.Context, _ mesh.NodeID, pipe cluster.Pipe) error {
			request, _ := pipe.Receive()
			return pipe.Send([]byte(`{"Recording":{"` + method + `":` + string(request) + `}}`))
		})
	}
	return recordingHandler[json.RawMessage]{p}
}

// recordingRequests are by the answers of newEchoingRecordings.
var recordingRequests = map[string]string{
	`{"List":[{"create":{"ID":"EG_1"}}]}`:                                       `{"Create":{"ID":"EG_1"},"Composers":{"a":1}}`,
	`{"List":[{"list":{}}]}`:                                                    `{"List":{}}`,
	`{"List":[{"purge":{"User":"u"}}]}`:                                         `{"Purge":{"User":"u"}}`,
	`{"List":[{"read":{"ID":"EG_1","Read":{"Name":"x"}}}]}`:                     `{"ID":"EG_1","Read":{"Name":"x"}}`,
	`{"List":[{"delete":{"ID":"EG_1","Delete":true}}]}`:                         `{"ID":"EG_1","Delete":true}`,
	`{"List":[{"stop":{"ID":"EG_1","Stop":true}}]}`:                             `{"ID":"EG_1","Stop":true}`,
	`{"List":[{"streams":{"ID":"EG_1","Streams":{}}}]}`:                         `{"ID":"EG_1","Streams":{}}`,
	`{"List":[{"layout":{"ID":"EG_1","Layout":"grid"}}]}`:                       `{"ID":"EG_1","Layout":"grid"}`,
	`{"Problem":{"Kind":"invalid","Text":"node a does not know this request"}}`: `[`,
	`{}`: `{"Upgraded":true}`,
}

func TestRequestsAboutRecordingsReachTheirMethods(t *testing.T) {
	h := newEchoingRecordings()
	for want, request := range recordingRequests {
		got, err := json.Marshal(h.Answer(t.Context(), "old", []byte(request)))
		require.NoError(t, err)
		require.JSONEq(t, want, string(got))
	}
}

// Peers panics for an answer that has no JSON.
func FuzzRecordingMessage(f *testing.F) {
	for _, request := range recordingRequests {
		f.Add([]byte(request))
	}
	h := newEchoingRecordings()
	f.Fuzz(func(t *testing.T, body []byte) {
		h.Notice("old", body)
		_, err := json.Marshal(h.Answer(t.Context(), "old", body))
		require.NoError(t, err)
	})
}

package node

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// testingJoiner adds connection tests to a joiner.
type testingJoiner struct {
	signal.Joiner
	sfu *sfu.SFU
}

var _ signal.Tester = testingJoiner{}

// Try implements signal.Tester. The client tests whether its media reaches this node, with a peer connection outside any room.
func (j testingJoiner) Try(ctx context.Context, offer string, t signal.ConnectionTest) error {
	ec := sfu.EndpointConfig{ID: mesh.ParticipantID(mesh.NewID("PA_")), SinglePC: true, Protocol: 16}
	endpoint, err := j.sfu.NewEndpoint(ec, connectionTestHandler{t})
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, endpoint.Close)
	endpoint.HandleOffer(sfu.Description{Type: "offer", SDP: offer})
	return nil
}

// connectionTestHandler passes the endpoint's description and candidates to the client, and ignores all other events.
type connectionTestHandler struct{ signal.ConnectionTest }

var _ sfu.Handler = connectionTestHandler{}

// SendDescription implements sfu.Handler.
func (t connectionTestHandler) SendDescription(_ sfu.Target, d sfu.Description) { t.Answer(d.SDP) }

// SendCandidate implements sfu.Handler.
func (t connectionTestHandler) SendCandidate(_ sfu.Target, candidate string) { t.Candidate(candidate) }

// The other events of sfu.Handler concern media, which a connection test does not have.

func (connectionTestHandler) NeedSections(int, int)                         {}
func (connectionTestHandler) NegotiationFailed(sfu.Target, error)           {}
func (connectionTestHandler) Published(mesh.Source, *rtpstream.Source)      {}
func (connectionTestHandler) Unpublished(mesh.SourceID)                     {}
func (connectionTestHandler) DemandChanged(mesh.SourceID, rtpstream.Demand) {}
func (connectionTestHandler) PausedChanged([]sfu.Paused)                    {}
func (connectionTestHandler) CodecRefused(mesh.SourceID)                    {}
func (connectionTestHandler) Data(bool, string, []byte)                     {}
func (connectionTestHandler) StateChanged(sfu.State)                        {}

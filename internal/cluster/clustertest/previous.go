package clustertest

import (
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
)

// AskAsPrevious sends a request as the small services of the previous release do: on a stream of its own, each message after its length.
func (n *Node) AskAsPrevious(peer mesh.NodeID, stream string, request proto.Message, answers ...proto.Message) error {
	s, err := n.Net.OpenService(n.mesh.t.Context(), peer, stream)
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	err = meshnet.WriteMessage(s, request)
	for i := 0; i < len(answers) && err == nil; i++ {
		err = meshnet.ReadMessage(s, meshnet.MaxMessageBytes, answers[i])
	}
	return err
}

// AnswerAsPrevious serves such requests. Call it before Start.
func AnswerAsPrevious[Q any, P interface {
	*Q
	proto.Message
}](n *Node, stream string, answer func(P) []proto.Message) {
	n.Net.HandleService(stream, func(_ mesh.NodeID, s io.ReadWriteCloser) {
		defer func() { _ = s.Close() }()
		request := P(new(Q))
		if meshnet.ReadMessage(s, meshnet.MaxMessageBytes, request) != nil {
			return
		}
		for _, a := range answer(request) {
			_ = meshnet.WriteMessage(s, a) // The test sees what has arrived.
		}
	})
}

package previous

import (
	"bytes"
	"context"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/meshpb/clusterpb"
)

// The previous release has one stream for webhooks, on which each Exchange is answered. This release sends some Exchanges on a feed instead.
var (
	webhookExchanges = protocol{stream: "webhook"}
	webhookCopies    = protocol{stream: "webhook", outgoing: true, client: func(ctx context.Context, s io.ReadWriteCloser, r cluster.Route) cluster.Pipe {
		return &copiesPipe{&framed{ctx, s, r.Limits.RequestBytes, r.Limits.AnswerBytes}, make(chan []byte)}
	}}
)

// copiesPipe sends each batch of a feed as one Exchange, and acknowledges it when that is answered.
type copiesPipe struct {
	*framed
	acks chan []byte
}

// Send joins the messages, which protobuf reads as one with all their lists. The peer handles the copies in it before their deliveries.
func (p *copiesPipe) Send(b []byte) error {
	batch := new(clusterpb.Batch)
	err := proto.Unmarshal(b, batch)
	if err == nil && len(batch.GetMessages()) > 0 {
		if err = p.framed.Send(bytes.Join(batch.GetMessages(), nil)); err == nil {
			_, err = p.framed.Receive()
		}
	}
	if err != nil {
		close(p.acks) // The feed sends nothing after an error.
		return err
	}
	ack, err := proto.Marshal(&clusterpb.Ack{Next: batch.GetFirst() + uint64(len(batch.GetMessages()))})
	select {
	case p.acks <- ack:
	case <-p.ctx.Done():
	}
	return err
}

func (p *copiesPipe) Receive() ([]byte, error) {
	select {
	case ack, open := <-p.acks:
		if !open {
			return nil, cluster.ErrDown
		}
		return ack, nil
	case <-p.ctx.Done():
		return nil, context.Cause(p.ctx)
	}
}

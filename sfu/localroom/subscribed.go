package localroom

import (
	"context"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/sfu/signal"
)

// This file tells a publisher of its source's first subscriber. A voice agent waits for that before it greets, so only a visible subscriber that
// can receive counts. The subscriber's node sends one notice for each source to the publisher's node.

// subscribedNotice says that a source has a subscriber on the sending node.
type subscribedNotice struct {
	Source mesh.SourceID `json:"source"`
}

func (g *Registry) serveSubscribed(s *cluster.Service) {
	g.subscribed = cluster.NewFeed(s, "subscribed", cluster.FeedConfig[subscribedNotice]{
		Messages: 1 << 14, Bytes: 1 << 20, Patient: true,
		Receive: func(_ context.Context, _ mesh.NodeID, n *subscribedNotice) { g.subscribedElsewhere(n.Source) },
	})
}

var _ sfu.SendingHandler = (*Session)(nil)

// Sending implements sfu.SendingHandler.
func (s *Session) Sending(id mesh.SourceID) {
	s.room.postWait(func() { s.room.apply(s.room.state.Receives(s.record.ID, id)) })
}

// announceSubscriber passes the news on towards the source's publisher.
func (r *Room) announceSubscriber(e room.FirstSubscriber) {
	g := r.rooms
	publisher, _ := r.state.Participant(e.Publisher)
	switch {
	case r.sessions[e.Publisher] != nil:
		r.sendTo(e.Publisher, func(c *signal.Conn) { c.SendTrackSubscribed(e.Source) })
	case publisher.Node == g.cfg.Node: // It may be forwarded from another room.
		g.subscribedElsewhere(e.Source)
	case g.subscribed != nil:
		g.subscribed.Send(publisher.Node, &subscribedNotice{e.Source})
	}
}

// subscribedElsewhere notes that a source of this node has a subscriber on another node, or in another room.
func (g *Registry) subscribedElsewhere(id mesh.SourceID) {
	if s := g.media.get(id); s.media != nil {
		g.toRoom(s.room, func(r *Room) { r.apply(r.state.RemoteSubscriber(id)) })
	}
}

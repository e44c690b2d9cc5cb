package load

import (
	"context"
	"fmt"
	"sync"
)

// ListenerConfig names a listener and its room.
type ListenerConfig struct {
	URL, Key, Secret string
	Room, Identity   string
	Hidden           bool // its token has the grant hidden
}

// Listener is a client that may subscribe, but only signals: it never connects its media.
type Listener struct{ sig *signalling }

// Listen joins a room, and returns when the JoinResponse has arrived. Stay has to follow.
func Listen(ctx context.Context, c ListenerConfig) (*Listener, error) { return listen(ctx, c, nil) }

func listen(ctx context.Context, c ListenerConfig, b *bill) (*Listener, error) {
	sig, err := dial(ctx, credentials{url: c.URL, key: c.Key, secret: c.Secret, room: c.Room, identity: c.Identity, hidden: c.Hidden, autoSubscribe: true, bill: b})
	if err != nil {
		return nil, err
	}
	sig.join.OtherParticipants = nil // thousands of listeners would each keep thousands
	return &Listener{sig}, nil
}

// Stay reads what the server sends, and pings it like an SDK. It leaves when ctx ends, and returns an error if the connection ended before.
func (l *Listener) Stay(ctx context.Context) error {
	var pinger sync.WaitGroup
	defer pinger.Wait()
	pinging, stop := context.WithCancel(ctx)
	defer stop()
	pinger.Go(func() {
		l.sig.ping(pinging)
		<-pinging.Done()
		l.sig.leave()
	})
	for {
		m, err := l.sig.receive(context.WithoutCancel(ctx)) // ends with leave
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return err
		case m.GetLeave() != nil:
			return fmt.Errorf("load: the server ended the connection: %s", m.GetLeave().GetReason())
		}
	}
}

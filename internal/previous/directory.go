package previous

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/directorypb"
)

const (
	frameVersion = 1
	helloTimeout = 5 * time.Second
)

var errNoHello = errors.New("previous: the directory's stream does not begin with a hello")

// directoryStreams carries one service of the directory. The previous release has one stream in each direction, which begins with a hello from both
// ends. It has the frames of the feed, and between them requests and responses, which carry IDs (directory_requests.go).
type directoryStreams struct {
	net     cluster.Network
	service string
	feed    cluster.CarriedFeed
	hello   *pb.Frame

	serve cluster.Handler // It serves requests, and is nil for the lossy service.
	route cluster.Route

	mu       sync.Mutex
	out      map[mesh.NodeID]*FrameStream    // guarded by mu
	incoming map[mesh.NodeID]*incomingFrames // guarded by mu
	pending  map[uint64]*directoryRequest    // guarded by mu
	lastID   uint64                          // guarded by mu
}

// incomingFrames is a stream that a peer has opened. A later one replaces it.
type incomingFrames struct {
	stream io.Closer
	done   chan struct{}
}

var _ cluster.FeedBridge = (*Bridge)(nil)

// Carry implements cluster.FeedBridge.
func (b *Bridge) Carry(name string, feed cluster.CarriedFeed) cluster.Carrier {
	if name != "directory/frames" && name != "directory-lossy/frames" {
		return nil
	}
	// The previous release notices a restart only by a higher incarnation.
	hello := &pb.Hello{Incarnation: uint64(time.Now().UnixNano()), ClusterIncarnation: feed.Incarnation} // #nosec G115 -- after 1970
	d := &directoryStreams{
		net: b.net, service: strings.TrimSuffix(name, "/frames"), feed: feed, hello: &pb.Frame{Version: frameVersion, Body: &pb.Frame_Hello{Hello: hello}},
		out: map[mesh.NodeID]*FrameStream{}, incoming: map[mesh.NodeID]*incomingFrames{}, pending: map[uint64]*directoryRequest{},
	}
	b.carriers[d.service] = d
	b.net.HandleService(d.service, func(peer mesh.NodeID, s io.ReadWriteCloser) {
		if !feed.Spawn(func(ctx context.Context) { d.receive(ctx, peer, s) }) {
			_ = s.Close()
		}
	})
	return d
}

// Send implements cluster.Carrier.
func (d *directoryStreams) Send(peer mesh.NodeID, message []byte, share string) bool {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(message)), uint32(len(message))) // #nosec G115 -- the feed limits it
	return d.streamTo(peer).Send(append(b, message...), mesh.RoomName(share))
}

// Waiting implements cluster.Carrier.
func (d *directoryStreams) Waiting(peer mesh.NodeID, share string) int {
	return d.streamTo(peer).Waiting(mesh.RoomName(share))
}

// Up implements cluster.Carrier.
func (d *directoryStreams) Up(peer mesh.NodeID) bool {
	s := d.streamTo(peer)
	s.Touch()
	return s.Up()
}

func (d *directoryStreams) streamTo(peer mesh.NodeID) *FrameStream {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.out[peer] == nil {
		d.out[peer] = NewFrameStream(FrameStreamConfig{
			QueueFrames: d.feed.Messages, QueueBytes: d.feed.Bytes, Lossy: d.feed.Lossy, Retry: time.Second, Timeout: helloTimeout,
			Spawn: d.feed.Spawn, Dropped: d.feed.Dropped, Reconnected: func() { d.feed.Resync(peer) },
			Open: func(ctx context.Context) (io.ReadWriteCloser, error) { return d.net.OpenService(ctx, peer, d.service) },
			Greet: func(s io.ReadWriter) error {
				if err := meshnet.WriteMessage(s, d.hello); err != nil {
					return err
				}
				incarnation, err := readHello(s)
				d.feed.Meet(peer, incarnation)
				return err
			},
		})
	}
	return d.out[peer]
}

// readHello returns the incarnation of a peer. One that has just been upgraded names the same as on its feeds.
func readHello(s io.Reader) (incarnation uint64, err error) {
	var f pb.Frame
	if err := meshnet.ReadMessage(s, 1024, &f); err != nil {
		return 0, err
	}
	if f.GetVersion() < frameVersion || f.GetHello() == nil {
		return 0, errNoHello
	}
	return cmp.Or(f.GetHello().GetClusterIncarnation(), f.GetHello().GetIncarnation()), nil
}

// receive reads the stream of a peer.
func (d *directoryStreams) receive(ctx context.Context, peer mesh.NodeID, s io.ReadWriteCloser) {
	defer func() { _ = s.Close() }()
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	late := time.AfterFunc(helloTimeout, func() { _ = s.Close() })
	incarnation, err := readHello(s)
	if err == nil {
		err = meshnet.WriteMessage(s, d.hello)
	}
	if !late.Stop() || err != nil {
		return
	}
	defer d.replace(peer, s)()
	d.feed.Meet(peer, incarnation)
	for {
		b, err := meshnet.ReadBytes(s, meshnet.MaxMessageBytes)
		var f pb.Frame
		switch {
		case err != nil || proto.Unmarshal(b, &f) != nil:
			if !d.feed.Lossy {
				d.streamTo(peer).Touch() // The peer may have restarted, which its next hello shows.
			}
			return
		case f.GetRequest() != nil:
			d.answer(peer, f.GetRoom(), f.GetRequest())
		case f.GetResponse() != nil:
			d.collect(peer, f.GetResponse(), len(b))
		default:
			d.feed.Receive(ctx, peer, b)
		}
	}
}

// replace makes s the stream of a peer. It waits for the end of the former one, whose frames are older than the snapshots on s.
func (d *directoryStreams) replace(peer mesh.NodeID, s io.Closer) (ended func()) {
	own := &incomingFrames{s, make(chan struct{})}
	d.mu.Lock()
	former := d.incoming[peer]
	d.incoming[peer] = own
	d.mu.Unlock()
	if former != nil {
		_ = former.stream.Close()
		<-former.done
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if close(own.done); d.incoming[peer] == own {
			delete(d.incoming, peer)
		}
	}
}

package test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/room"
	"github.com/meridian-sfu/meridian/tenant/token"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// dialHall opens the signalling of a client of the room "hall", with compression like a browser.
func dialHall(ctx context.Context, n *testNode, name string) (*websocket.Conn, error) {
	jwt, err := token.Mint(testKey, testSecret, token.Claims{
		Identity: mesh.Identity(name), Grant: token.Grant{RoomJoin: true, Room: "hall", CanSubscribe: new(false)},
	}, time.Hour, time.Now())
	if err != nil {
		return nil, err
	}
	ws, _, err := websocket.Dial(ctx, n.url+"/rtc?protocol=16&access_token="+jwt, &websocket.DialOptions{CompressionMode: websocket.CompressionNoContextTakeover})
	return ws, err
}

// joinToSignal adds a client to the room "hall" that reads what it is sent, and connects no media.
func joinToSignal(t *testing.T, n *testNode, name string, got func(*livekit.SignalResponse)) {
	t.Helper()
	ws, err := dialHall(t.Context(), n, name)
	require.NoError(t, err)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			_, b, err := ws.Read(context.Background())
			m := new(livekit.SignalResponse)
			if err != nil || proto.Unmarshal(b, m) != nil {
				return
			}
			got(m)
		}
	}()
	t.Cleanup(func() {
		_ = ws.CloseNow()
		<-ended
	})
}

// In a large room every client still learns of every visible listener, on any node, but changes that follow each other share a message. A
// listener's connection quality goes only to itself.
func TestLargeRoomGathersItsListeners(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		for i := range 200 {
			joinToSignal(t, nodes[0], fmt.Sprint("silent-", i), func(*livekit.SignalResponse) {})
		}
		var listeners []*dataClient
		for i := range 6 {
			listeners = append(listeners, joinForData(t, nodes[i%2], "hall", fmt.Sprint("listener-", i)))
		}
		for _, c := range listeners {
			c.eventually("knows the listeners and its own quality", func() bool { return len(c.people) == len(listeners) && len(qualitiesOf(c)) > 0 })
		}
		time.Sleep(10 * time.Second)
		for _, c := range listeners {
			c.note(func() { require.Equal(t, map[string]bool{c.people[c.name].GetSid(): true}, qualitiesOf(c)) })
		}

		for _, c := range listeners[:2] { // on each node
			c.disconnectSignal()
			c.note(func() {
				maps.DeleteFunc(c.people, func(name string, _ *livekit.ParticipantInfo) bool { return name != c.name })
			})
			c.resume()
			c.eventually("knows the listeners again", func() bool { return len(c.people) == len(listeners) })
		}
		time.Sleep(time.Second)

		late, present, updates := listeners[0], 0, 0 // guarded by late.mu
		joinToSignal(t, nodes[0], "late", func(m *livekit.SignalResponse) {
			late.note(func() {
				present += len(m.GetJoin().GetOtherParticipants())
				if u := m.GetUpdate(); u != nil {
					updates++
					present -= len(u.GetParticipants())
				}
			})
		})
		late.eventually("a late client is given the listeners", func() bool { return present == len(listeners) })
		for _, c := range listeners {
			c.say(&livekit.SignalRequest{Message: &livekit.SignalRequest_Leave{Leave: &livekit.LeaveRequest{}}})
			time.Sleep(10 * time.Millisecond)
		}
		late.eventually("it is told of all departures", func() bool { return present == 0 })
		late.note(func() { require.Equal(t, 2, updates, "the first departure at once, the others together") })
	})
}

// A listener's quality went only to itself. When it begins to publish, the others get it, although it has not changed.
func TestListenerThatPublishesIsRatedForAll(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		for i := range 100 {
			joinToSignal(t, n, fmt.Sprint("silent-", i), func(*livekit.SignalResponse) {})
		}
		other, guest := joinForData(t, n, "hall", "other"), join(t, n, "hall", "guest", personOptions{silent: true})
		time.Sleep(10 * time.Second)
		other.note(func() { require.NotContains(t, qualitiesOf(other), guest.LocalParticipant.SID()) })
		guest.share(t, nil)
		other.eventually("gets the quality of the new publisher", func() bool { return qualitiesOf(other)[guest.LocalParticipant.SID()] })
	})
}

// While a room is busy, joins wait before their WebSocket is accepted. Those whose client gives up meanwhile never enter the room.
func TestAbandonedJoinsDoNotEnterABusyRoom(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		n := startMesh(t, "us-east")[0]
		joinToSignal(t, n, "first", func(*livekit.SignalResponse) {})
		synctest.Wait() // until that join has given back its turn
		hall := n.rooms.Find("hall")
		go hall.View(func(*room.Room) { time.Sleep(3 * time.Second) })
		synctest.Wait() // until the room is busy
		impatient, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		for i := range 100 {
			go func() {
				if ws, err := dialHall(impatient, n, fmt.Sprint("impatient-", i)); err == nil {
					<-impatient.Done()
					_ = ws.CloseNow()
				}
			}()
		}
		time.Sleep(time.Second)
		joinToSignal(t, n, "patient", func(*livekit.SignalResponse) {})
		time.Sleep(3 * time.Second)
		const accepted = 32 // before the others had to wait
		hall.View(func(r *room.Room) { assert.Equal(t, 2+accepted, r.Len()) })
		require.Equal(t, 2+accepted, n.rooms.Attached())
	})
}

// qualitiesOf returns the participants whose quality a client was sent. The caller holds its lock.
func qualitiesOf(c *dataClient) map[string]bool {
	rated := map[string]bool{}
	for _, m := range c.answers {
		for _, q := range m.GetConnectionQuality().GetUpdates() {
			rated[q.GetParticipantSid()] = true
		}
	}
	return rated
}

package signal

import (
	"net/http"

	"github.com/livekit/protocol/livekit"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// HandoffError is returned by a Joiner to hand a client over to another node. Handler, usually a proxy to that node, serves the request and
// then the whole connection.
type HandoffError struct{ http.Handler }

// Error implements error.
func (*HandoffError) Error() string { return "signal: another node serves the client" }

// Destination is a node that a client may move to.
type Destination struct {
	Region   mesh.Region
	URL      string  // ws:// or wss://
	Distance float64 // kilometres; 0 or less when unknown
}

// SendMove asks the client to connect again, preferably to the nearest of the destinations, which come first. action chooses between a new
// join and a resume. Clients that ignore the list return to the address they used before. Call Close afterwards.
func (c *Conn) SendMove(action LeaveAction, to []Destination) {
	regions := &livekit.RegionSettings{}
	for _, d := range to {
		regions.Regions = append(regions.Regions, &livekit.RegionInfo{Region: string(d.Region), Url: d.URL, Distance: int64(max(0, d.Distance)) * 1000})
	}
	c.send(&livekit.SignalResponse{Message: &livekit.SignalResponse_Leave{Leave: &livekit.LeaveRequest{
		CanReconnect: true,
		Reason:       livekit.DisconnectReason_SERVER_SHUTDOWN,
		Action:       livekit.LeaveRequest_Action(action),
		Regions:      regions,
	}}})
}

// RoomMoved tells a client that it belongs to another room now.
type RoomMoved struct {
	Room        mesh.Room
	Token       string // for the room
	Participant mesh.Participant
}

// SendRoomMoved sends a client to another room. Clients before protocol 16 only get the token. Ask the client to reconnect afterwards: it then joins
// the room, and learns who is there.
func (c *Conn) SendRoomMoved(m RoomMoved, protocol int) {
	if protocol > 15 {
		c.send(&livekit.SignalResponse{Message: &livekit.SignalResponse_RoomMoved{RoomMoved: &livekit.RoomMovedResponse{
			Room: c.cfg.room(&m.Room, RoomCounts{}), Token: m.Token, Participant: participantInfo(&c.publishable.narrow(m.Participant)[0]),
		}}})
	}
	c.SendRefreshToken(m.Token) // the Go SDK does not keep the token of the message above
}

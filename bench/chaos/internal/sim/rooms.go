package sim

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/meridian-sfu/meridian/tenant/token"
)

// roomList is the answer of ListRooms.
type roomList struct {
	Rooms []struct{ Name, Metadata string }
}

// manageRoom is a backend that creates a room, changes its metadata, and may delete it.
func (a *actor) manageRoom(ctx context.Context) {
	room := a.newName("room")
	g := a.addRegister(&register{rule: ruleRoom, name: room, read: func(ctx context.Context, n *node) (string, reply) {
		var list roomList
		switch answer := a.poll(ctx, n, a.twirp("RoomService/ListRooms", "", object{"names": []string{room}})); {
		case !answer.decode(&list):
			return "", answer
		case len(list.Rooms) == 0:
			return absent, answer
		default:
			return cmp.Or(list.Rooms[0].Metadata, "without metadata"), answer
		}
	}}, absent)
	a.write(ctx, a.anyNode(), g, "v0", a.twirp("RoomService/CreateRoom", "", object{"name": room, "metadata": "v0", "empty_timeout": 86400}))
	for i := range a.IntN(3) {
		pick(a.dice, a.pause, a.linger)()
		value := fmt.Sprint("v", i+1)
		a.write(ctx, a.anyNode(), g, value, a.twirp("RoomService/UpdateRoomMetadata", room, object{"room": room, "metadata": value}))
	}
	if a.oneIn(2) {
		pick(a.dice, a.pause, a.linger)()
		a.write(ctx, a.anyNode(), g, absent, a.deleteRoom(room))
	}
}

func (r *run) deleteRoom(room string) request {
	return r.twirp("RoomService/DeleteRoom", "", object{"room": room})
}

// meet is one or two people in a room. One may be recorded, be removed, or join again after losing the node.
func (a *actor) meet(ctx context.Context) {
	room, n := a.newName("meeting"), a.anyNode()
	grant := token.Grant{RoomJoin: true, Room: room, CanSubscribe: new(false)}
	jwt := a.sign(defaultKey, "alice", grant)
	alice := a.join(ctx, n, room, jwt)
	if alice == nil {
		return
	}
	defer alice.leave()
	if a.oneIn(2) {
		defer a.join(ctx, pick(a.dice, n, a.anyNode()), room, a.sign(defaultKey, "bob", grant)).leave()
	}
	a.pause()
	if a.oneIn(3) {
		a.record(ctx, room, alice)
	} else {
		a.linger()
	}
	if alice.isGone() && a.oneIn(2) {
		defer a.join(ctx, a.anyNode(), room, jwt).leave()
	} else if a.oneIn(2) {
		a.remove(ctx, room, jwt, alice)
	}
	a.pause()
}

func (a *actor) remove(ctx context.Context, room, jwt string, alice *participant) {
	g := a.addRight(ruleRemoval, "the token for "+room, jwt)
	q := a.twirp("RoomService/RemoveParticipant", room, object{"room": room, "identity": "alice", "revoke_token_ts": time.Now().Unix()})
	if !a.write(ctx, a.anyNode(), g, denied, q) {
		return
	}
	select {
	case <-alice.gone:
	case <-time.After(spreadWithin):
		if a.cutOff.Load() == nil {
			a.violate(ruleRemoval, "alice is still in %s at %s, %v after her removal", room, clock(time.Now()), spreadWithin)
		}
	}
}

// addRight adds a register for whether a token lets somebody join.
func (r *run) addRight(rule Rule, name, jwt string) *register {
	read := func(ctx context.Context, n *node) (string, reply) {
		a := r.poll(ctx, n, request{http.MethodGet, "/rtc/validate?protocol=16", jwt, nil})
		return map[int]string{http.StatusOK: allowed, http.StatusUnauthorized: denied, http.StatusForbidden: denied}[a.status], a
	}
	return r.addRegister(&register{rule: rule, name: name, read: read, try: read}, allowed)
}

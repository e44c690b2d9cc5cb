package raft

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// wireVersion is the version of all messages written by this release. A change that older releases would misunderstand must
// increase it. A command of an unknown version leaves the table unchanged (see doc.go).
const wireVersion = 1

var errVersion = errors.New("ownership: message of an unknown version")

// encodeCommand returns the Raft log entry of a command.
func encodeCommand(c command) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(commandToProto(c))
}

// decodeCommand parses a log entry. All nodes of a release return the same errors.
func decodeCommand(b []byte) (command, error) {
	m := &ownershippb.Command{}
	if err := proto.Unmarshal(b, m); err != nil {
		return command{}, fmt.Errorf("ownership: command: %w", err)
	}
	return commandFromProto(m)
}

func commandToProto(c command) *ownershippb.Command {
	m := &ownershippb.Command{Version: wireVersion}
	switch c.kind {
	case opClaim:
		m.Op = &ownershippb.Command_Claim{Claim: &ownershippb.Claim{
			Room: string(c.room), RoomId: string(c.id), Owner: string(c.node),
			CreatedUnixNano: unixNano(c.created), ConfigDigest: c.digest, Settings: []byte(c.settings),
		}}
	case opRelease:
		m.Op = &ownershippb.Command_Release{Release: &ownershippb.Release{Room: string(c.room), Epoch: c.epoch}}
	case opReassign:
		m.Op = &ownershippb.Command_Reassign{Reassign: &ownershippb.Reassign{
			Room: string(c.room), Epoch: c.epoch, To: string(c.node),
		}}
	case opSpend:
		m.Op = &ownershippb.Command_Spend{Spend: &ownershippb.Spend{
			Token: c.use.Token, Uses: uint32(c.use.Uses), ExpiresUnix: c.use.Expires, Spender: c.use.Spender, NowUnix: c.use.Now,
		}}
	case opDescribe:
		m.Op = &ownershippb.Command_Describe{Describe: &ownershippb.Describe{Room: string(c.room), Epoch: c.epoch, Settings: []byte(c.settings)}}
	case opPut:
		setWrite(m, c.write)
	}
	return m
}

// commandFromProto returns a valid command or an error.
func commandFromProto(m *ownershippb.Command) (command, error) {
	if m.GetVersion() != wireVersion {
		return command{}, fmt.Errorf("%w: command version %d", errVersion, m.GetVersion())
	}
	var c command
	switch op := m.GetOp().(type) {
	case *ownershippb.Command_Claim:
		c = command{
			kind: opClaim, room: mesh.RoomName(op.Claim.GetRoom()), id: mesh.RoomID(op.Claim.GetRoomId()),
			node: mesh.NodeID(op.Claim.GetOwner()), created: fromUnixNano(op.Claim.GetCreatedUnixNano()),
			digest: op.Claim.GetConfigDigest(), settings: string(op.Claim.GetSettings()),
		}
	case *ownershippb.Command_Release:
		c = command{kind: opRelease, room: mesh.RoomName(op.Release.GetRoom()), epoch: op.Release.GetEpoch()}
	case *ownershippb.Command_Reassign:
		c = command{
			kind: opReassign, room: mesh.RoomName(op.Reassign.GetRoom()), epoch: op.Reassign.GetEpoch(),
			node: mesh.NodeID(op.Reassign.GetTo()),
		}
	case *ownershippb.Command_Spend:
		c = command{kind: opSpend, use: TokenUse{
			Token: op.Spend.GetToken(), Uses: int(op.Spend.GetUses()), Expires: op.Spend.GetExpiresUnix(),
			Spender: op.Spend.GetSpender(), Now: op.Spend.GetNowUnix(),
		}}
	case *ownershippb.Command_Describe:
		c = command{
			kind: opDescribe, room: mesh.RoomName(op.Describe.GetRoom()), epoch: op.Describe.GetEpoch(), settings: string(op.Describe.GetSettings()),
		}
	case *ownershippb.Command_Put:
		c = command{kind: opPut, write: kv.Command{Put04: recordFromProto(op.Put)}}
	case *ownershippb.Command_Write:
		c = command{kind: opPut, write: writeFromProto(op.Write)}
	case *ownershippb.Command_Upgrade:
		c = command{kind: opPut, write: kv.Command{Upgrade: true}}
	}
	return c, c.validate()
}

func entryToProto(e Entry) *ownershippb.Entry {
	return &ownershippb.Entry{
		Room: string(e.Room), RoomId: string(e.ID), Owner: string(e.Owner), Epoch: e.Epoch,
		CreatedUnixNano: unixNano(e.Created), ConfigDigest: e.ConfigDigest, PreviousEpoch: e.previousEpoch,
		Settings: []byte(e.Settings),
	}
}

// entryFromProto returns a valid entry or an error.
func entryFromProto(m *ownershippb.Entry) (Entry, error) {
	e := Entry{
		Room: mesh.RoomName(m.GetRoom()), ID: mesh.RoomID(m.GetRoomId()), Owner: mesh.NodeID(m.GetOwner()),
		Epoch: m.GetEpoch(), Created: fromUnixNano(m.GetCreatedUnixNano()), ConfigDigest: m.GetConfigDigest(),
		previousEpoch: m.GetPreviousEpoch(), Settings: string(m.GetSettings()),
	}
	c := command{kind: opClaim, room: e.Room, id: e.ID, node: e.Owner, digest: e.ConfigDigest, settings: e.Settings}
	if err := c.validate(); err != nil {
		return Entry{}, err
	}
	if e.Epoch == 0 || e.previousEpoch >= e.Epoch {
		return Entry{}, fmt.Errorf("%w: entry with epoch %d after %d", ErrInvalid, e.Epoch, e.previousEpoch)
	}
	return e, nil
}

// unixNano maps the zero time to 0, and any other time between 1678 and 2262 to its nanoseconds since 1970.
func unixNano(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixNano()
}

func fromUnixNano(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(0, n).UTC()
}

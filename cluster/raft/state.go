package raft

import (
	"fmt"
	"maps"
	"time"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/internal/mesh"
)

// opKind is the kind of a command.
type opKind uint8

const (
	opClaim opKind = iota + 1
	opRelease
	opReassign
	opSpend
	opDescribe
	opPut
)

func (k opKind) String() string {
	switch k {
	case opClaim:
		return "claim"
	case opRelease:
		return "release"
	case opReassign:
		return "reassign"
	case opSpend:
		return "spend"
	case opDescribe:
		return "describe"
	case opPut:
		return "put"
	}
	return "unknown"
}

// command is a change requested of the table. It carries its own time, because the table has no clock.
type command struct {
	kind     opKind
	room     mesh.RoomName
	epoch    uint64      // release, reassign, describe: the epoch the room must have
	node     mesh.NodeID // claim: the candidate; reassign: the new owner
	id       mesh.RoomID // claim
	created  time.Time   // claim
	digest   string      // claim
	settings string      // claim, describe
	use      TokenUse    // spend; all other fields are empty then
	write    kv.Command  // put; likewise
}

// validate returns an error wrapping ErrInvalid if c is never acceptable.
func (c command) validate() error {
	if c.kind == opSpend {
		return c.use.validate()
	}
	if c.kind == opPut {
		if err := c.write.Validate(); err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
		return nil
	}
	if _, err := mesh.ParseQualifiedRoom(string(c.room)); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	switch c.kind {
	case opClaim, opReassign:
		if _, err := mesh.ParseNodeID(string(c.node)); err != nil {
			return fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	case opRelease, opDescribe:
	default:
		return fmt.Errorf("%w: unknown command", ErrInvalid)
	}
	switch {
	case len(c.id) > maxRoomIDBytes:
		return fmt.Errorf("%w: room ID has %d bytes, at most %d allowed", ErrInvalid, len(c.id), maxRoomIDBytes)
	case len(c.digest) > MaxDigestBytes:
		return fmt.Errorf("%w: digest has %d bytes, at most %d allowed", ErrInvalid, len(c.digest), MaxDigestBytes)
	case len(c.settings) > MaxSettingsBytes:
		return fmt.Errorf("%w: settings have %d bytes, at most %d allowed", ErrInvalid, len(c.settings), MaxSettingsBytes)
	case c.kind != opClaim && c.epoch == 0:
		return fmt.Errorf("%w: epoch is 0", ErrInvalid)
	}
	return nil
}

// outcome is the result of a command.
type outcome uint8

const (
	outcomeOK       outcome = iota + 1
	outcomeExisting         // claim: the room was open
	outcomeStale            // release, reassign: the room has another epoch, or none; put: the version is not above the stored one
	outcomeFull             // claim: MaxEntries rooms are open; put: see kv.ErrFull
	outcomeSpent            // spend: the token has no uses left
	outcomeInvalid          // the command is malformed, or of a version unknown to this release
)

func (o outcome) String() string {
	switch o {
	case outcomeOK:
		return "ok"
	case outcomeExisting:
		return "existing"
	case outcomeStale:
		return "stale_epoch"
	case outcomeFull:
		return "table_full"
	case outcomeSpent:
		return "token_spent"
	case outcomeInvalid:
		return "invalid"
	}
	return "unknown"
}

// result describes the effect of a command.
type result struct {
	outcome outcome
	entry   Entry // the room's entry after the command; zero if there is none
	changed bool  // the table has changed
	removed bool  // the change was a removal
	index   uint64
}

// table is the replicated state. It is pure: the same commands in the same order produce the same table on every node. Invariant:
// epoch ≥ the epoch of every entry, and it never decreases.
type table struct {
	epoch   uint64 // the highest epoch assigned so far
	index   uint64 // Raft index of the last command
	entries map[mesh.RoomName]Entry
	tokens  tokens
	records kv.Table

	settings   int                  // bytes of all entries' settings
	settingsOf map[mesh.Project]int // the same for each project but the default one
}

func newTable() *table {
	return &table{entries: make(map[mesh.RoomName]Entry), tokens: make(tokens), settingsOf: make(map[mesh.Project]int)}
}

// apply executes the command at the given Raft index.
func (t *table) apply(index uint64, c command) result {
	t.index = index
	r := t.applyCommand(c)
	r.index = index
	return r
}

func (t *table) applyCommand(c command) result {
	if c.validate() != nil {
		return result{outcome: outcomeInvalid}
	}
	if c.kind == opSpend {
		return result{outcome: t.tokens.spend(c.use)}
	}
	if c.kind == opPut {
		return t.write(c.write)
	}
	current, open := t.entries[c.room]
	switch c.kind {
	case opClaim:
		if open {
			return result{outcome: outcomeExisting, entry: current}
		}
		if len(t.entries) >= MaxEntries {
			return result{outcome: outcomeFull}
		}
		return t.set(Entry{Room: c.room, ID: c.id, Owner: c.node, Created: c.created, ConfigDigest: c.digest, Settings: t.reserveSettings(c.room, c.settings, "")})
	case opRelease:
		switch {
		case !open:
			return result{outcome: outcomeOK} // repeating a release has the same result
		case current.Epoch != c.epoch:
			return result{outcome: outcomeStale, entry: current}
		}
		t.reserveSettings(c.room, "", current.Settings)
		delete(t.entries, c.room)
		return result{outcome: outcomeOK, changed: true, removed: true}
	case opReassign:
		if !open {
			return result{outcome: outcomeStale}
		}
		if current.previousEpoch == c.epoch && current.Owner == c.node {
			return result{outcome: outcomeOK, entry: current} // repeating a reassign has the same result
		}
		if current.Epoch != c.epoch {
			return result{outcome: outcomeStale, entry: current}
		}
		next := current
		next.Owner, next.previousEpoch = c.node, current.Epoch
		return t.set(next)
	case opDescribe:
		if !open {
			return result{outcome: outcomeStale}
		}
		return t.describe(c, current)
	}
	return result{outcome: outcomeInvalid}
}

// set stores e under the next epoch.
func (t *table) set(e Entry) result {
	t.epoch++
	e.Epoch = t.epoch
	t.entries[e.Room] = e
	return result{outcome: outcomeOK, entry: e, changed: true}
}

func (t *table) clone() *table {
	return &table{
		epoch: t.epoch, index: t.index, entries: maps.Clone(t.entries), tokens: maps.Clone(t.tokens),
		records: t.records.Clone(), settings: t.settings, settingsOf: maps.Clone(t.settingsOf),
	}
}

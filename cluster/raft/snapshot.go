package raft

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/meridian-sfu/meridian/internal/meshpb/ownershippb"
)

// A snapshot consists of a SnapshotHeader, the number of Entry messages given there, sorted by room, then Spent messages sorted by
// token, then Settings messages, then Record messages sorted by key. Each is preceded by its length as a varint. Releases that do not
// know Spent, Settings or Record can read snapshots without them. Settings messages exist only for rooms with long metadata; short
// settings are part of the Entry.
//
//	┌────────┬────────────────┬────────┬───────┬─┄┄┄─┬────────┬───────┬─┄┄┄─┬────────┬──────────┬─┄┄┄─┬────────┬────────┬─┄
//	│ varint │ SnapshotHeader │ varint │ Entry │     │ varint │ Spent │     │ varint │ Settings │     │ varint │ Record │
//	└────────┴────────────────┴────────┴───────┴─┄┄┄─┴────────┴───────┴─┄┄┄─┴────────┴──────────┴─┄┄┄─┴────────┴────────┴─┄
const maxSnapshotMessageBytes = 4 << 10

// writeSnapshot writes t to w.
func writeSnapshot(w io.Writer, t *table) error {
	bw := bufio.NewWriter(w)
	entries := sortedEntries(t)
	long := longSettings(entries)
	head := &ownershippb.SnapshotHeader{
		Version: snapshotVersion(t), Epoch: t.epoch, Index: t.index, Entries: uint64(len(t.entries)),
		Spent: uint64(t.tokens.uses()), Settings: uint64(len(long)), Records: uint64(t.records.Len()),
	}
	if _, err := protodelim.MarshalTo(bw, head); err != nil {
		return fmt.Errorf("ownership: write snapshot: %w", err)
	}
	for _, e := range entries {
		if len(e.Settings) > shortSettings {
			e.Settings = ""
		}
		if _, err := protodelim.MarshalTo(bw, entryToProto(e)); err != nil {
			return fmt.Errorf("ownership: write snapshot: %w", err)
		}
	}
	for _, m := range t.tokens.toProto() {
		if _, err := protodelim.MarshalTo(bw, m); err != nil {
			return fmt.Errorf("ownership: write snapshot: %w", err)
		}
	}
	for _, m := range long {
		if _, err := protodelim.MarshalTo(bw, m); err != nil {
			return fmt.Errorf("ownership: write snapshot: %w", err)
		}
	}
	for r := range t.records.All("") {
		if _, err := protodelim.MarshalTo(bw, recordToProto(r)); err != nil {
			return fmt.Errorf("ownership: write snapshot: %w", err)
		}
	}
	if err := bw.Flush(); err != nil {
		return fmt.Errorf("ownership: write snapshot: %w", err)
	}
	return nil
}

// readSnapshot reads a snapshot written by writeSnapshot. It rejects truncated and inconsistent snapshots, and trailing data.
func readSnapshot(r io.Reader) (*table, error) {
	br := bufio.NewReader(r)
	opt := protodelim.UnmarshalOptions{MaxSize: maxSnapshotMessageBytes}
	head := &ownershippb.SnapshotHeader{}
	if err := opt.UnmarshalFrom(br, head); err != nil {
		return nil, fmt.Errorf("ownership: read snapshot header: %w", err)
	}
	if head.GetVersion() != wireVersion && head.GetVersion() != upgradedVersion {
		return nil, fmt.Errorf("%w: snapshot version %d", errVersion, head.GetVersion())
	}
	if head.GetEntries() > MaxEntries || head.GetSpent() > maxSpent || head.GetSettings() > head.GetEntries() {
		return nil, fmt.Errorf("ownership: read snapshot: %d entries and %d uses of tokens, at most %d and %d allowed",
			head.GetEntries(), head.GetSpent(), MaxEntries, maxSpent)
	}
	t := newTable()
	t.epoch, t.index, t.records.Upgraded = head.GetEpoch(), head.GetIndex(), head.GetVersion() == upgradedVersion
	epochs := make(map[uint64]struct{})
	for range head.GetEntries() {
		m := &ownershippb.Entry{}
		if err := opt.UnmarshalFrom(br, m); err != nil {
			return nil, fmt.Errorf("ownership: read snapshot entry: %w", err)
		}
		e, err := entryFromProto(m)
		if err != nil {
			return nil, fmt.Errorf("ownership: read snapshot entry: %w", err)
		}
		_, twice := t.entries[e.Room]
		_, shared := epochs[e.Epoch]
		if twice || shared || e.Epoch > t.epoch {
			return nil, fmt.Errorf("ownership: read snapshot: room %q contradicts the other entries", e.Room)
		}
		e.Settings = t.reserveSettings(e.Room, e.Settings, "")
		t.entries[e.Room] = e
		epochs[e.Epoch] = struct{}{}
	}
	for range head.GetSpent() {
		m := &ownershippb.Spent{}
		if err := opt.UnmarshalFrom(br, m); err != nil {
			return nil, fmt.Errorf("ownership: read snapshot of tokens: %w", err)
		}
		if err := t.tokens.restore(m); err != nil {
			return nil, fmt.Errorf("ownership: read snapshot of tokens: %w", err)
		}
	}
	opt.MaxSize = MaxSettingsBytes + maxSnapshotMessageBytes
	for range head.GetSettings() {
		m := &ownershippb.Settings{}
		if err := opt.UnmarshalFrom(br, m); err != nil {
			return nil, fmt.Errorf("ownership: read snapshot of settings: %w", err)
		}
		if err := t.restoreSettings(m); err != nil {
			return nil, fmt.Errorf("ownership: read snapshot of settings: %w", err)
		}
	}
	for range head.GetRecords() {
		m := &ownershippb.Record{}
		if err := opt.UnmarshalFrom(br, m); err != nil {
			return nil, fmt.Errorf("ownership: read snapshot of records: %w", err)
		}
		if err := t.records.Restore(recordFromProto(m)); err != nil {
			return nil, fmt.Errorf("ownership: read snapshot of records: %w", err)
		}
	}
	if _, err := br.ReadByte(); !errors.Is(err, io.EOF) {
		return nil, errors.New("ownership: read snapshot: bytes after the last entry")
	}
	return t, nil
}

func sortedEntries(t *table) []Entry {
	out := make([]Entry, 0, len(t.entries))
	for _, e := range t.entries {
		out = append(out, e)
	}
	slices.SortFunc(out, func(a, b Entry) int { return strings.Compare(string(a.Room), string(b.Room)) })
	return out
}

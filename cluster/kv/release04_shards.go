package kv

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file has the shards of release 0.4, and the records that they stand for.

// packing is how a space of release 0.4 holds its records.
type packing struct {
	shard  func(key string) string
	unpack func(shard Record) []Record
	pack   func(data string, altered []Record) (string, error) // A record without a version is deleted.
}

var packings = map[string]packing{
	"revoked": {revocationShard, unpackRevocations, packRevocations},
	"deleted": {tombstoneShard, unpackTombstones, packTombstones},
	"ingress": {ingressShard, unpackIngresses, packIngresses},
}

func unpack(r Record) []Record {
	if r.Version == 0 {
		return nil
	}
	if p, packs := packings[SpaceOf(r.Key)]; packs {
		return p.unpack(r)
	}
	return []Record{r}
}

// hashOf returns the octets that a key has after its space, in base64, filled up to a length.
func hashOf(key string, length int) []byte {
	_, text, _ := strings.Cut(key, "/")
	b, _ := base64.RawURLEncoding.DecodeString(text)
	return append(b, make([]byte, length)...)[:length]
}

// A shard of revocations has 16 octets of key and 8 of version for each, sorted.

func revocationShard(key string) string {
	return "revoked/" + strconv.Itoa(int(binary.LittleEndian.Uint16(hashOf(key, 2)))%512)
}

func unpackRevocations(shard Record) (list []Record) {
	for b := []byte(shard.Data); len(b) >= 24; b = b[24:] {
		version := binary.BigEndian.Uint64(b[16:])
		if version == 0 || version >= 1<<63 { // a time before 1970
			version = 1
		}
		list = append(list, Record{Key: "revoked/" + base64.RawURLEncoding.EncodeToString(b[:16]), Version: version})
	}
	return list
}

func packRevocations(data string, altered []Record) (string, error) {
	versions := map[string]uint64{}
	for _, r := range append(unpackRevocations(Record{Data: data}), altered...) {
		versions[string(hashOf(r.Key, 16))] = r.Version
	}
	var b []byte
	for _, hash := range slices.Sorted(maps.Keys(versions)) {
		if versions[hash] != 0 {
			b = binary.BigEndian.AppendUint64(append(b, hash...), versions[hash])
		}
	}
	return string(b), nil
}

// A shard of tombstones has 8 octets for each of its latest 512. A ninth, the shard's number, is part of the key.

// TombstonesPerShard04 is how many tombstones a shard keeps. Each of its versions adds one.
const TombstonesPerShard04 = 512

func tombstoneShard(key string) string { return "deleted/" + strconv.Itoa(int(hashOf(key, 9)[8])) }

func unpackTombstones(shard Record) (list []Record) {
	n, _ := strconv.ParseUint(strings.TrimPrefix(shard.Key, "deleted/"), 10, 8)
	for b := []byte(shard.Data); len(b) >= 8; b = b[8:] {
		hash := append(bytes.Clone(b[:8]), byte(n))
		list = append(list, Record{"deleted/" + base64.RawURLEncoding.EncodeToString(hash), 1, "x"})
	}
	return list
}

func packTombstones(data string, altered []Record) (string, error) {
	for _, r := range altered {
		if r.Version != 0 {
			data += string(hashOf(r.Key, 8))
		}
	}
	return data[max(len(data)-TombstonesPerShard04*8, 0):], nil
}

// numberTombstones gives the tombstones of an upgraded table its index, and notes how many a shard has dropped.
func numberTombstones(old, next *Table, index uint64) {
	for _, r := range slices.Collect(next.All("deleted/")) {
		next.set(r.Key, Record{r.Key, index, r.Data})
	}
	var dropped uint64
	for shard := range old.All("deleted/") {
		dropped = max(dropped, shard.Version-min(shard.Version, TombstonesPerShard04))
	}
	next.set("deleted/dropped", Record{Key: "deleted/dropped", Version: dropped})
}

// ingresses04 is a shard of ingresses. Each entry is the data of a record.
type ingresses04 struct {
	Format  int               `json:"format"`
	Version uint64            `json:"version"`
	Entries []json.RawMessage `json:"entries"`
}

// origin04 is the mark of all tables and copies that have had a shard of ingresses.
var origin04 = Record{Key: originPrefix + "0.4", Version: 1}

func ingressShard(key string) string {
	return fmt.Sprintf("ingress/%03d", crc32.ChecksumIEEE([]byte(strings.TrimPrefix(key, "ingress/")))%128)
}

func ingressKey(entry []byte) string {
	var e struct {
		ID string `json:"id"`
	}
	_ = json.Unmarshal(entry, &e) // A damaged entry has no ID.
	return "ingress/" + e.ID
}

func unpackIngresses(shard Record) []Record {
	var sh ingresses04
	if json.Unmarshal([]byte(shard.Data), &sh) != nil || sh.Format != 1 {
		return []Record{shard} // It lets nobody in.
	}
	list := []Record{origin04}
	for _, entry := range sh.Entries {
		sum := sha256.Sum256(entry) // The version has to change with the entry, for a swap that meets the upgrade.
		r := Record{ingressKey(entry), 1 + binary.BigEndian.Uint64(sum[:])>>16, string(entry)}
		if r.validate() == nil {
			list = append(list, r)
		}
	}
	return list
}

func packIngresses(data string, altered []Record) (string, error) {
	sh := ingresses04{Format: 1}
	if data != "" && (json.Unmarshal([]byte(data), &sh) != nil || sh.Format != 1) {
		return "", errors.New("kv: a record of ingresses is damaged, or of a later release")
	}
	had := len(sh.Entries)
	for _, r := range altered {
		sh.Entries = slices.DeleteFunc(sh.Entries, func(e json.RawMessage) bool { return ingressKey(e) == r.Key })
		if r.Version != 0 {
			sh.Entries = append(sh.Entries, json.RawMessage(r.Data))
		}
	}
	sh.Version++
	text, err := json.Marshal(sh)
	if len(sh.Entries) > had && len(text) > 60<<10 { // The rest is for updates.
		return "", ErrFull
	}
	return string(text), err
}

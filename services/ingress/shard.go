package ingress

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/seal"
)

// This file has the stored format. Raft never removes a record, so ingresses share a fixed number of them.

const (
	format       = 1
	shards       = 128
	recordPrefix = "ingress/"
	sealPurpose  = "meridian ingresses 1"

	maxShardBytes = 64 << 10 // of a record in Raft
	// fullShardBytes is where a shard takes no new ingress. The rest is for updates.
	fullShardBytes = 48 << 10
)

// shard is the data of a record, as JSON.
type shard struct {
	Format  int      `json:"format"`
	Version uint64   `json:"version"`
	Entries []*entry `json:"entries"`
}

// entry is a stored ingress. What a node needs to delete it is readable without the key. It is never changed.
type entry struct {
	ID      string       `json:"id"`
	Project mesh.Project `json:"project,omitempty"`
	Live    bool         `json:"live,omitempty"`  // a pull that has delivered a live stream, and is repeated when that drops
	Began   int64        `json:"began,omitempty"` // Unix milliseconds at which a file's start was due, for the next node
	Ended   int64        `json:"ended,omitempty"` // Unix time at which a pull was over
	Key     string       `json:"key"`             // seal.Key.ID
	Sealed  []byte       `json:"sealed"`          // livekit.IngressInfo, with a state only after Ended

	info *livekit.IngressInfo // nil if this node cannot decrypt it
}

func shardOf(id string) int { return int(crc32.ChecksumIEEE([]byte(id)) % shards) }

func shardName(i int) string { return fmt.Sprintf("%03d", i) }

// parseShard returns an error for data that is damaged or of a later release. Empty data is an empty shard.
func parseShard(data string, keys keyring) (shard, error) {
	sh := shard{Format: format}
	if data != "" && (json.Unmarshal([]byte(data), &sh) != nil || sh.Format != format || slices.Contains(sh.Entries, nil)) {
		return shard{}, errDamaged
	}
	for _, e := range sh.Entries {
		e.info = keys.open(e)
	}
	return sh, nil
}

// hasRoom reports whether a shard takes a new entry. Pulls that are over do not count.
func (sh *shard) hasRoom(e *entry) bool {
	used := e.size()
	for _, other := range sh.Entries {
		if other.Ended == 0 {
			used += other.size()
		}
	}
	return used <= fullShardBytes
}

// encode returns the data of a shard. While that is too long, it drops the pull that has been over the longest.
func (sh *shard) encode() (string, error) {
	for {
		text, err := json.Marshal(sh)
		if len(text) <= maxShardBytes {
			return string(text), err
		}
		oldest := -1
		for i, e := range sh.Entries {
			if e.Ended != 0 && (oldest < 0 || e.Ended < sh.Entries[oldest].Ended) {
				oldest = i
			}
		}
		if oldest < 0 {
			return "", errNoGrowth
		}
		sh.Entries = slices.Delete(sh.Entries, oldest, oldest+1)
	}
}

func (e *entry) room() mesh.RoomName { return e.Project.Room(e.info.GetRoomName()) }

func (e *entry) isPull() bool { return e.info.GetInputType() == livekit.IngressInput_URL_INPUT }

func (e *entry) enabled() bool { return e.info.Enabled == nil || e.info.GetEnabled() }

// size returns about the bytes that the entry takes in its shard.
func (e *entry) size() int { return len(e.Sealed)*4/3 + len(e.Project) + 100 }

// boundTo returns the associated data, with which an ingress cannot pass for another one, or for one of another project.
func (e *entry) boundTo() []byte { return []byte(string(e.Project) + "/" + e.ID) }

// keyring has the keys of a node. The first encrypts, and all decrypt.
type keyring []seal.Key

func newKeyring(secrets []string) (keys keyring, _ error) {
	for _, secret := range secrets {
		if secret != "" {
			key, err := seal.NewKey(secret, sealPurpose)
			if err != nil {
				return nil, err
			}
			keys = append(keys, key)
		}
	}
	return keys, nil
}

// seal returns a copy of an entry with another description.
func (keys keyring) seal(e entry, info *livekit.IngressInfo) (*entry, error) {
	if len(keys) == 0 {
		return nil, errNoSealKey
	}
	plain, err := proto.Marshal(info)
	e.Key, e.Sealed, e.info = keys[0].ID, keys[0].Seal(nil, nil, plain, e.boundTo()), info
	return &e, err
}

func (keys keyring) open(e *entry) *livekit.IngressInfo {
	for _, key := range keys {
		if key.ID == e.Key {
			info := new(livekit.IngressInfo)
			if plain, err := key.Open(nil, nil, e.Sealed, e.boundTo()); err == nil && proto.Unmarshal(plain, info) == nil {
				return info
			}
		}
	}
	return nil
}

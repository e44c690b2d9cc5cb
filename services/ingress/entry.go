package ingress

import (
	"encoding/json"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/seal"
)

// This file has the stored format.

const (
	recordPrefix = "ingress/" // The ID follows.
	sealPurpose  = "meridian ingresses 1"
)

// entry is a stored ingress, as JSON. What a node needs to delete it is readable without the key. It is never changed.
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

// parse returns an error for data that is damaged or of a later release.
func (keys keyring) parse(data string) (*entry, error) {
	e := new(entry)
	if json.Unmarshal([]byte(data), e) != nil || e.ID == "" {
		return nil, errDamaged
	}
	e.info = keys.open(e)
	return e, nil
}

func (e *entry) room() mesh.RoomName { return e.Project.Room(e.info.GetRoomName()) }

func (e *entry) isPull() bool { return e.info.GetInputType() == livekit.IngressInput_URL_INPUT }

func (e *entry) enabled() bool { return e.info.Enabled == nil || e.info.GetEnabled() }

// size returns about the bytes that the entry takes in the store.
func (e *entry) size() int { return len(e.Sealed)*4/3 + len(e.Project) + 100 }

// counted returns the bytes that count for a limit: none of a pull that is over. e may be nil.
func (e *entry) counted() int {
	if e == nil || e.Ended != 0 {
		return 0
	}
	return e.size()
}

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

// Package sharedconfig is the stored form of the shared configuration: the part of meridian.yaml that nodes get from their mesh.
//
//	meridian config ── seals ──▶ any node ──▶ Raft ──▶ each node: its copy on disk, and a reload
//
// The text is encrypted with the key in mesh.shared_key_file, which is neither in Raft nor in the data directory. So the admin token alone can
// neither read nor change it.
package sharedconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/meridian-sfu/meridian/internal/seal"
)

const (
	// FileName is that of a node's copy in its data directory.
	FileName = "shared-config.json"
	// MaxBytes limits the text, so that it fits into a record of Raft.
	MaxBytes = 44 << 10

	format  = 1
	purpose = "meridian shared configuration 1"
)

// Document is one version of the shared configuration.
type Document struct {
	Version uint64
	Text    []byte // YAML
	Sealed  []byte // what is stored and sent
}

type envelope struct {
	Format  int    `json:"format"`
	Version uint64 `json:"version"`
	Key     string `json:"key"`
	Sealed  []byte `json:"sealed"`
}

// Seal encrypts a version, which counts from 1.
func Seal(secret string, version uint64, text []byte) (Document, error) {
	if len(text) > MaxBytes {
		return Document{}, fmt.Errorf("the shared configuration may have at most %d KiB", MaxBytes>>10)
	}
	key, err := seal.NewKey(secret, purpose)
	if err != nil {
		return Document{}, err
	}
	sealed, err := json.Marshal(envelope{format, version, key.ID, key.Seal(nil, nil, text, boundTo(version))})
	return Document{version, text, sealed}, err
}

// boundTo returns the associated data, with which an earlier version cannot pass for a later one.
func boundTo(version uint64) []byte { return strconv.AppendUint(nil, version, 10) }

var errDamaged = errors.New("the shared configuration is damaged, or of a later release")

// Open decrypts Document.Sealed.
func Open(secret string, sealed []byte) (Document, error) {
	key, err := seal.NewKey(secret, purpose)
	if err != nil {
		return Document{}, err
	}
	var e envelope
	if json.Unmarshal(sealed, &e) != nil || e.Format != format {
		return Document{}, errDamaged
	}
	if e.Key != key.ID {
		return Document{}, errors.New("mesh.shared_key_file is not the key of the shared configuration: copy that file from another node")
	}
	text, err := key.Open(nil, nil, e.Sealed, boundTo(e.Version))
	if err != nil {
		return Document{}, errDamaged
	}
	return Document{e.Version, []byte(asRelease04Read.Replace(string(text))), sealed}, nil
}

// asRelease04Read keeps the meaning of what release 0.4 stored: it took some invisible characters for spaces, and
// deleted others, also in secrets. Later releases store them only in comments.
var asRelease04Read = strings.NewReplacer(
	"\u00a0", " ", "\u202f", " ", "\u3000", " ", "\u200b", "", "\u2060", "", "\ufeff", "",
)

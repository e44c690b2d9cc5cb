package backup

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"path/filepath"
	"sync"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file has the keys of scheduled backups. Without backup.storage.key, the key is derived from a secret that a
// restore needs anyway, so that the operator has nothing more to keep.

// keyPurpose is part of the stored format.
const keyPurpose = "meridian backups 1"

// ErrEncrypted means that an archive is a scheduled backup for which no key fits.
var ErrEncrypted = errors.New("the backup is encrypted, and needs the key that the mesh had when it was made: " +
	"backup.storage.key if that was set, else the file of mesh.shared_key_file, else projects.seal_key")

var errNoKey = errors.New("backup.storage.key: scheduled backups are encrypted, and this mesh has no key for that: " +
	"set the same one on all nodes, from 'openssl rand -hex 32', and keep a copy elsewhere")

// Secrets returns what the key of scheduled backups may be derived from, in the order of preference. Some may be empty.
func (n *Node) Secrets() []string { return []string{n.SharedKey, n.SealKey, n.OldSealKey} }

// keysOf returns the keys that may open backups. The first encrypts new ones.
func keysOf(configured string, secrets []string) (keys []string) {
	if configured != "" {
		keys = append(keys, configured)
	}
	for _, secret := range secrets {
		if key, err := hkdf.Key(sha256.New, []byte(secret), nil, keyPurpose, 32); err == nil && secret != "" {
			keys = append(keys, hex.EncodeToString(key))
		}
	}
	return keys
}

// open tries each key, and then the one beside the file. A file that is not encrypted opens with any.
func (r *Repository) open(ctx context.Context, name string) (storage.File, error) {
	f, err := r.openWithOwnKeys(ctx, name)
	if !errors.Is(err, ErrEncrypted) {
		return f, err
	}
	if f, err = r.openWithOwnKeys(ctx, name+keyExt); err != nil {
		return nil, ErrEncrypted
	}
	key, err := io.ReadAll(io.LimitReader(f, 1<<10))
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	c := r.config
	c.Key = string(key)
	other, err := OpenRepository(c)
	if err != nil {
		return nil, ErrEncrypted
	}
	return other.openWithOwnKeys(ctx, name)
}

func (r *Repository) openWithOwnKeys(ctx context.Context, name string) (storage.File, error) {
	for _, store := range r.stores {
		if f, err := store.Open(ctx, name); !errors.Is(err, storage.ErrKey) {
			return f, err
		}
	}
	return nil, ErrEncrypted
}

// Decrypted is the content of an encrypted archive on a local disk.
type Decrypted struct {
	mu       sync.Mutex
	file     storage.File
	position int64
}

// Decrypt opens a scheduled backup as the storage has it. key and secrets are as for OpenRepository.
func Decrypt(ctx context.Context, path, key string, secrets ...string) (*Decrypted, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, err
	}
	r, err := OpenRepository(storage.Config{Folder: filepath.Dir(path), Key: key}, secrets...)
	if err != nil {
		return nil, err
	}
	f, err := r.open(ctx, filepath.Base(path))
	if err != nil {
		return nil, err
	}
	return &Decrypted{file: f}, nil
}

// ReadAt implements io.ReaderAt.
func (d *Decrypted) ReadAt(p []byte, offset int64) (n int, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if offset != d.position {
		if d.position, err = d.file.Seek(offset, io.SeekStart); err != nil {
			return 0, err
		}
	}
	n, err = io.ReadFull(d.file, p)
	if d.position += int64(n); errors.Is(err, io.ErrUnexpectedEOF) {
		err = io.EOF
	}
	return n, err
}

// Close releases the file.
func (d *Decrypted) Close() error { return d.file.Close() }

// IsEncrypted reports whether an archive needs Decrypt.
func IsEncrypted(archive io.ReaderAt) bool {
	head := make([]byte, len(headerName))
	n, _ := archive.ReadAt(head, 0) // A later read reports the error.
	return storage.IsEncrypted(head[:n])
}

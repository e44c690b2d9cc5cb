package main

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

func storeEncrypted(t *testing.T, sharedKey, folder, name string, archive []byte) {
	key, err := hkdf.Key(sha256.New, []byte(sharedKey), nil, "meridian backups 1", 32) // as the manual says
	require.NoError(t, err)
	store, err := storage.Open(storage.Config{Folder: folder, Key: hex.EncodeToString(key)})
	require.NoError(t, err)
	require.NoError(t, store.Put(t.Context(), name, bytes.NewReader(archive)))
}

// All that is left of a mesh is /etc/meridian, and a directory with a backup that is encrypted and one that is not.
func TestScheduledBackupRestoresWithTheSharedKey(t *testing.T) {
	dir, _ := found(t)
	config, folder := filepath.Join(dir, "meridian.yaml"), t.TempDir()
	plain := filepath.Join(folder, "mesh-20260101T000000Z.tar")
	encrypted := filepath.Join(folder, "mesh-20260102T000000Z.tar")
	said, err := run("backup", plain, "--config", config, "--from-disk")
	require.FileExists(t, plain, "%s%v", said, err)
	archive, err := os.ReadFile(plain)
	require.NoError(t, err)
	secret, err := os.ReadFile(filepath.Join(dir, "shared.key"))
	require.NoError(t, err)
	storeEncrypted(t, strings.TrimSpace(string(secret)), folder, filepath.Base(encrypted), archive)
	t.Setenv("MERIDIAN_BACKUP_STORAGE_FOLDER", folder)

	for _, file := range []string{plain, encrypted} {
		require.NoError(t, os.WriteFile(file+".json", nil, 0o600))
		require.NoError(t, os.RemoveAll(filepath.Join(dir, "data")))
		out := filepath.Join(t.TempDir(), "mesh.tar")
		said, err = run("backups", "--config", config, "--name", filepath.Base(file), "--out", out)
		require.FileExists(t, out, "%s%v", said, err)
		got, err := os.ReadFile(out)
		require.NoError(t, err)
		require.True(t, bytes.Equal(archive, got))
		_, err = run("restore", file, "--config", config)
		require.NoError(t, err)
		require.FileExists(t, filepath.Join(dir, "data", "shared-config.json"))
	}

	_, err = run("restore", "--check", encrypted)
	require.ErrorIs(t, err, backup.ErrEncrypted)
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "data")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "shared.key"), []byte(strings.Repeat("x", 52)), 0o600))
	_, err = run("restore", encrypted, "--config", config)
	require.ErrorContains(t, err, "the file of mesh.shared_key_file")
}

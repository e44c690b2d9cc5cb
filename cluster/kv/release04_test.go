package kv_test

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cluster/kv"
	"github.com/meridian-sfu/meridian/test/support/kvtest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// What release 0.4 stores.
const (
	hash04       = "\x01\x02aaaaaaaaaaaaaa" // in shard 0x0201 % 512
	revocation04 = hash04 + "\x00\x00\x00\x00\x00\x00\x00\x32"
	ingresses04  = `{"format":1,"version":1,"entries":[{"id":"IN_1","sealed":"one"}]}`
)

func keyOf(space, hash string) string {
	return space + "/" + base64.RawURLEncoding.EncodeToString([]byte(hash))
}

func TestWritesHaveTheFormatOf04UntilTheUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := kvtest.NewGroup04()
		n := joined(t, g, "")
		require.NoError(t, n.Put(t.Context(), kv.Record{Key: keyOf("revoked", hash04), Version: 50}))
		require.ErrorIs(t, n.Put(t.Context(), kv.Record{Key: keyOf("revoked", hash04), Version: 49}), kv.ErrStale)
		set(t, n, "ingress/IN_1", ingress("IN_1", "one"))
		set(t, n, keyOf("deleted", "8 bytes.\x05"), "x")
		require.NoError(t, g.Commit(kv.Command{Put04: kv.Record{Key: "deleted/6", Version: 515, Data: "the last"}}))
		set(t, n, "backup/schedule", "x")
		require.Equal(t, []kv.Record{
			{Key: "backup/schedule", Version: 1, Data: "x"},
			{Key: "deleted/5", Version: 1, Data: "8 bytes."},
			{Key: "deleted/6", Version: 515, Data: "the last"},
			{Key: "ingress/064", Version: 1, Data: ingresses04},
			{Key: "revoked/1", Version: 1, Data: revocation04},
		}, slices.Collect(g.Table().All("")))

		t.Log("the upgrade comes between a read and its swap")
		calls := 0
		require.NoError(t, n.Update(t.Context(), "ingress/IN_1", func(data string) (string, error) {
			if calls++; calls == 1 {
				set(t, joined(t, g, ""), "ingress/IN_1", ingress("IN_1", "two"))
				require.NoError(t, g.Commit(kv.Command{Upgrade: true}))
			}
			return strings.Replace(data, "two", "three", 1) + " ", nil
		}))
		require.True(t, n.Upgraded())
		require.Contains(t, n.Get("ingress/IN_1").Data, "three")
		require.EqualValues(t, 50, n.Get(keyOf("revoked", hash04)).Version)
		require.EqualValues(t, n.Index()-2, n.Get(keyOf("deleted", "the last\x06")).Version)
		require.EqualValues(t, 3, n.Get("deleted/dropped").Version)
		require.Equal(t, 7, g.Table().Len())
		require.ErrorIs(t, g.Commit(kv.Command{Put04: kv.Record{Key: "revoked/1", Version: 9}}), kv.ErrInvalid)
	})
}

func TestFilesOf04(t *testing.T) {
	inBothFormats(t, func(t *testing.T, newGroup func() *kvtest.Group) {
		dir := t.TempDir()
		require.NoError(t, os.Mkdir(filepath.Join(dir, "ingresses"), 0o700))
		for name, text := range map[string]string{
			"projects.json": `{"format":1,"records":[{"key":"project/shop","version":3,"data":"three","purges":1}]}`,
			"revocations":   "meridian revocations 1\n" + revocation04 + hash04 + "\x00\x00\x00\x00\x00\x00\x00\x31cut",
			"ingresses/064": ingresses04,
			"ingresses/001": "damaged",
		} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		backup, g := testbubble.CopyDir(t, dir), newGroup()
		joined(t, g, dir)
		n := joined(t, g, "")
		require.Equal(t, "three", n.Get("project/shop").Data)
		require.EqualValues(t, 50, n.Get(keyOf("revoked", hash04)).Version)
		require.Equal(t, ingress("IN_1", "one"), n.Get("ingress/IN_1").Data)
		require.NoFileExists(t, filepath.Join(dir, "projects.json"))
		require.NoDirExists(t, filepath.Join(dir, "ingresses"))
		fence, _ := os.ReadFile(filepath.Join(dir, "revocations"))
		require.Equal(t, n.Upgraded(), strings.HasPrefix(string(fence), "meridian revocations 2\n"))

		set(t, n, "ingress/IN_1", "")
		require.NoError(t, g.Commit(kv.Command{Upgrade: true}))
		require.Zero(t, joined(t, g, backup).Get("ingress/IN_1"), "a node that was away")
		require.FileExists(t, filepath.Join(dir, "revocations"))
		_, err := kv.ReadCopy(dir)
		require.NoError(t, err)
	})
}

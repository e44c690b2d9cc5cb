//go:build linux

package test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// fillDisk fills the file system of dir.
func fillDisk(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "filler"))
	require.NoError(t, err)
	defer f.Close()
	_, err = io.Copy(f, zeros{})
	require.ErrorIs(t, err, syscall.ENOSPC)
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// When the disks of all nodes are full, calls continue, and new calls between participants on different nodes work.
func TestFullDisks(t *testing.T) {
	testneed.SlowWithRace(t)
	testneed.Root(t)
	inVirtualTime(t, func(t *testing.T) {
		var disks []string
		nodes := startMeshWith(t, func(cfg *node.Config) {
			cfg.DataDir, cfg.Checks.Warnings = testneed.Disk(t, "size=4m"), 50*time.Millisecond
			disks = append(disks, cfg.DataDir)
		}, "us-east", "eu-west", "ap-south")
		alice := join(t, nodes[0], "standup", "alice", personOptions{})
		bob := join(t, nodes[1], "standup", "bob", personOptions{})
		bob.gets(t, alice)
		for _, dir := range disks {
			fillDisk(t, dir)
		}
		for i, n := range nodes { // the node warns, and stays ready
			var ready struct {
				Ready    bool
				Warnings []string
			}
			require.Eventually(t, func() bool {
				res, err := http.Get(n.http() + "/readyz")
				require.NoError(t, err)
				defer func() { _ = res.Body.Close() }()
				require.NoError(t, json.NewDecoder(res.Body).Decode(&ready))
				return len(ready.Warnings) > 0
			}, patience(t), 20*time.Millisecond)
			require.True(t, ready.Ready)
			require.Contains(t, ready.Warnings[0], "data_dir: the disk is full")
			require.Contains(t, ready.Warnings[0], disks[i])
			require.Equal(t, ready.Warnings[0], n.status(t).Warnings[0])
			var whole api.Mesh
			n.get(t, "/v1/mesh", &whole)
			own := slices.IndexFunc(whole.Views, func(a api.NodeAnswer) bool { return a.Node == n.cfg.ID })
			require.Equal(t, ready.Warnings[0], whole.Views[own].View.Warnings[0])
		}
		// The file of the ownership group has preallocated space for about twenty rooms.
		require.Eventually(t, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			_, err := nodes[0].directory.Create(ctx, mesh.Room{Name: mesh.RoomName(mesh.NewID("filler"))})
			return err != nil
		}, time.Minute, time.Millisecond)
		carol := join(t, nodes[2], "standup", "carol", personOptions{})
		carol.gets(t, alice, bob)
		bob.gets(t, alice, carol)
		dora := join(t, nodes[0], "evening", "dora", personOptions{})
		emil := join(t, nodes[1], "evening", "emil", personOptions{})
		emil.gets(t, dora)
		dora.gets(t, emil)
	})
}

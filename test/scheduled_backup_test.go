package test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/services/recording/storage"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestScheduledBackupsOutliveEachNode(t *testing.T) {
	testneed.SlowWithRace(t)
	inVirtualTime(t, func(t *testing.T) {
		bucket := tests3.New()
		schedule := backup.Schedule{Every: time.Minute, Keep: 2, Storage: storage.Config{Key: strings.Repeat("ab", 32), S3: storage.S3Config{
			Endpoint: "http://s3.example", Region: tests3.Region, Bucket: tests3.Bucket, AccessKey: tests3.AccessKey, Secret: tests3.Secret, Transport: bucket,
		}}}
		repo, err := backup.OpenRepository(schedule.Storage)
		require.NoError(t, err)
		list := func() []backup.Stored {
			all, err := repo.List(t.Context())
			require.NoError(t, err)
			return all
		}
		configs := machines(t, "a", "b", "c")
		var nodes []*testNode
		for i := range configs {
			configs[i].Backup = schedule
			nodes = append(nodes, runReady(t, configs[i]))
		}
		time.Sleep(190 * time.Second)
		kept := list()
		require.Len(t, kept, 2)
		require.GreaterOrEqual(t, kept[0].Created.Sub(kept[1].Created), schedule.Every, "one backup for the mesh, not one for each node")
		var archive bytes.Buffer
		_, err = repo.Get(t.Context(), kept[0].Name, &archive, "")
		require.NoError(t, err)
		m, err := backup.Verify(&archive, "")
		require.NoError(t, err)
		require.Len(t, m.Nodes, 3)
		stored, _ := bucket.Object(kept[0].Name)
		require.NotContains(t, string(stored), "meridian-backup.json")

		for i := range nodes {
			witness := nodes[(i+1)%3]
			kept = list()
			kill(t, nodes[i])
			time.Sleep(150 * time.Second)
			require.Regexp(t, "no complete backup since .* it lacks node "+string(configs[i].ID), strings.Join(witness.status(t).Warnings, "\n"))
			require.False(t, list()[0].Complete)
			require.Equal(t, kept, slices.DeleteFunc(list(), func(b backup.Stored) bool { return !b.Complete }))

			nodes[i] = runReady(t, configs[i])
			witness.awaitWarning(t, "backups", false)
			require.True(t, list()[0].Complete)
			require.Len(t, bucket.Keys(), 4)
		}
	})
}

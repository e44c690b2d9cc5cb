package backup

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// Whichever attempts fail and how, the latest complete backups stay, the directory is bounded, and other files are not touched.
func TestRetention(t *testing.T) {
	for seed := range uint64(5) {
		random, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
		repo, err := OpenRepository(storage.Config{Folder: dir})
		require.NoError(t, err)
		foreign := filepath.Join(dir, "mesh-by-hand.tar")
		require.NoError(t, os.WriteFile(foreign, nil, 0o600))
		keep, want := 1+random.IntN(3), []string{}
		for day := range 30 {
			name := time.Unix(0, 0).UTC().AddDate(0, 0, day).Format(nameLayout)
			outcome := []string{"complete", "incomplete", "incomplete", "error", "cut short", "crash"}[random.IntN(6)]
			if outcome == "crash" {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
				continue
			}
			_, err := repo.add(t.Context(), name, func(to io.Writer) error {
				w, err := newWriter(to, newHeader("dev"))
				if outcome == "error" {
					return errors.New("broken off")
				} else if err != nil || outcome == "cut short" {
					return err
				}
				return w.finish(&Manifest{LeftOut: []Omission{{Failed: outcome == "incomplete"}}})
			})
			if outcome == "error" || outcome == "cut short" {
				require.Error(t, err)
				require.NoFileExists(t, filepath.Join(dir, name))
				continue
			}
			require.NoError(t, err)
			require.NoError(t, repo.prune(t.Context(), name, keep))
			if outcome == "complete" {
				want = append([]string{name}, want[:min(len(want), keep-1)]...)
			}
			list, err := repo.List(t.Context())
			require.NoError(t, err)
			require.Equal(t, name, list[0].Name)
			got := []string{}
			for _, b := range list {
				if b.Complete {
					got = append(got, b.Name)
				}
			}
			require.Equal(t, want, got, "seed %d", seed)
			require.LessOrEqual(t, len(list), len(want)+keepIncomplete)
			files, _ := filepath.Glob(filepath.Join(dir, "*"))
			require.Len(t, files, 2*len(list)+1)
			require.FileExists(t, foreign)
		}
	}
}

func TestBackupsAreNotStoredInWhatTheyCopy(t *testing.T) {
	inBucket := func(prefix string) storage.Config {
		return storage.Config{S3: storage.S3Config{Bucket: "shared", Prefix: prefix}}
	}
	for place, valid := range map[storage.Config]bool{
		{Folder: "/data"}: false, {Folder: "/data/backups/"}: false, {Folder: "/data-backups"}: true,
		inBucket("/recordings/backups"): false, inBucket("backups"): true, inBucket(""): true,
	} {
		s := DefaultSchedule()
		s.Storage = place
		require.Equal(t, valid, s.Validate(Node{DataDir: "/data", Storage: inBucket("recordings")}) == nil, place)
	}
}

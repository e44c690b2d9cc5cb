package audit

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// runDefault runs the log of a node without audit.file, until stop is called.
func runDefault(t *testing.T, dir string, nodeLog *bytes.Buffer) (l *Log, stop func()) {
	l, _ = newLog(t, DefaultDestination(dir, nodeLog))
	ctx, cancel := context.WithCancel(t.Context())
	go func() { _ = l.Run(ctx) }()
	return l, func() {
		cancel()
		synctest.Wait()
	}
}

func textOfFiles(t *testing.T, dir string) (all string) {
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	require.NoError(t, err)
	for _, name := range names {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		all += string(text)
	}
	return all
}

func TestNoPlaceKeepsAnErasedName(t *testing.T) {
	const maria = "maria/1@example.org"
	for name, erase := range map[string]func(*testing.T, *Log){
		"by name": func(t *testing.T, l *Log) {
			_, err := l.Erase(t.Context(), "shop", maria)
			require.NoError(t, err)
		},
		"by tombstone": func(t *testing.T, l *Log) {
			require.NoError(t, l.EraseEarlier(t.Context(), func(p mesh.Project, user string) time.Time {
				return map[string]time.Time{"shop " + maria: time.Now()}[string(p)+" "+user]
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, nodeLog := t.TempDir(), new(bytes.Buffer)
				l, stop := runDefault(t, dir, nodeLog)
				add := func(entries ...Entry) {
					for _, e := range entries {
						e.Project, e.Actor = "shop", "user"
						l.Add(e)
					}
					time.Sleep(time.Second)
					synctest.Wait()
				}
				add(
					Entry{Action: SignIn, Identity: maria, Address: "203.0.113.9", Object: User(maria)},
					Entry{Action: SourceMute, Object: Source("r", maria+"#phone", "TR_1")},
					Entry{Action: ParticipantRemove, Object: Participant("r", "bob")},
				)
				require.Len(t, lines(t, bytes.NewBuffer(nodeLog.Bytes())), 3)
				require.NotRegexp(t, "maria|bob|203", nodeLog.String())
				require.NoError(t, os.Rename(filepath.Join(dir, ownFileName), filepath.Join(dir, ownFileName+".1")))
				add(
					Entry{Action: ParticipantMove, Object: Participant(maria, "bob"), Change: movedTo + Room(maria)},
					Entry{Action: SessionRead, Object: Room(strings.ToUpper(maria))},
					Entry{Action: SessionRead, Object: Call(maria)},
				)
				stop()

				l, stop = runDefault(t, dir, nodeLog)
				defer stop()
				erase(t, l)
				recent := l.Recent(Query{Limit: MaxLimit})
				require.Len(t, recent, 6, "they outlast a restart")
				all := textOfFiles(t, dir)
				for i := range recent {
					all += string(recent[i].encode())
				}
				require.NotRegexp(t, `(?i)maria|203\.0`, all)
				require.Equal(t, 2*2, strings.Count(all, "participant/bob"))
			})
		})
	}
}

func TestOwnFileIsBounded(t *testing.T) {
	dir := t.TempDir()
	f := DefaultDestination(dir, new(bytes.Buffer))
	for _, filler := range "abc" {
		_, err := f.Write([]byte(strings.Repeat(string(filler), maxFileBytes-1) + "\n"))
		require.NoError(t, err)
	}
	all := textOfFiles(t, dir)
	require.Equal(t, 2*maxFileBytes, len(all))
	require.False(t, strings.Contains(all, "a"), "the oldest lines go")
}

package audit

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func TestErase(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	to, err := Destination(name, nil)
	require.NoError(t, err)
	l, err := New(Config{Node: "a", Outbox: t.TempDir(), Copy: to}, slog.New(slog.DiscardHandler),
		prometheus.NewRegistry())
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = l.Run(ctx) })

	l.Add(Entry{Actor: "key:app", Identity: "b/ob", Address: "203.0.113.9", Object: Room("r")})
	l.Add(Entry{Actor: "key:app", Address: "203.0.113.1", Object: Source("r", "b/ob#1f", "TR_1")})
	l.Add(Entry{Actor: "key:app", Object: Participant("r", "b/obby")})
	lines, err := l.Erase(ctx, Person{"shop", "b/ob"})
	require.NoError(t, err)
	require.Zero(t, lines, "the user of another project has the same name")
	lines, err = l.Erase(ctx, Person{"", "b/ob"})
	require.NoError(t, err)
	require.Equal(t, 2, lines)
	l.Add(Entry{Actor: "user", Action: UserErase})
	stop()
	wg.Wait()

	text, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, 4, strings.Count(string(text), "\n"), "all lines stay, and later ones go to the new file")
	for part, want := range map[string]int{"b/ob": 0, "b%2Fob": 1, "203.0.113.9": 0, "203.0.113.1": 1, "room/r/participant/(erased)/source/TR_1": 1} {
		require.Equal(t, want, strings.Count(string(text), part), part)
	}
}

func TestEraseALongIdentity(t *testing.T) {
	id := strings.Repeat("x", 255)
	for _, identity := range []string{id, mesh.DevicePrefix(id) + "0123456789ab"} {
		text, err := json.Marshal(map[string]string{"msg": "audit", "identity": identity, "object": Participant("r", identity)[:maxValue]})
		require.NoError(t, err)
		without := string(edited(text, func(l *Line) bool { return l.Erase(id) }))
		require.Equal(t, 2, strings.Count(without, erased), without)
		require.Nil(t, edited(text, func(l *Line) bool { return l.Erase("y" + id[1:]) }))
	}
}

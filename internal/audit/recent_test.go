package audit

import (
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// logOf returns a log that has run, with a file unless name is empty.
func logOf(t *testing.T, name string, entries ...Entry) *Log {
	to, err := Destination(name, io.Discard)
	require.NoError(t, err)
	l, err := New("a", to, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	for _, e := range entries {
		l.Add(e)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, l.Run(ended))
	return l
}

func recentObjects(l *Log, q Query) (objects []string) {
	for _, line := range l.Recent(q) {
		objects = append(objects, line.Object)
	}
	return objects
}

func TestRecentLinesOutlastARestart(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	logOf(t, name, Entry{Actor: "operator:Olga", Object: "one", Request: "1"}, Entry{Project: "shop", Actor: "admin", Object: "two", Request: "2"})
	l := logOf(t, name, Entry{Actor: "admin", Object: "three", Request: "3"})
	require.Equal(t, []string{"three", "two", "one"}, recentObjects(l, Query{Limit: 9}))
	require.Equal(t, []string{"two"}, recentObjects(l, Query{Limit: 1, Before: l.Recent(Query{Limit: 1})[0].Position()}))
	require.Equal(t, []string{"two"}, recentObjects(l, Query{Limit: 9, Project: new(mesh.Project("shop"))}))
	require.Equal(t, []string{"one"}, recentObjects(l, Query{Limit: 9, Search: "olGA"}))
}

func TestErasureCoversRecentLines(t *testing.T) {
	l := logOf(t, "", Entry{Actor: "admin", Object: User("bob"), Request: "1"}, Entry{Project: "shop", Actor: "admin", Object: User("bob"), Request: "2"})
	go func() { l.next(<-l.queue) }()
	_, err := l.Erase(t.Context(), mesh.DefaultProject, "bob")
	require.NoError(t, err)
	require.Equal(t, []string{"user/bob", "user/(erased)"}, recentObjects(l, Query{Limit: 9}))
}

func TestAFloodDisplacesOnlyItsOwnLines(t *testing.T) {
	l := logOf(t, "", Entry{Actor: "operator:olga", Object: "kept"})
	for i := range 2 * maxRecentBytes / maxAnswerLine {
		l.recent.add(Line{Actor: "key:" + strconv.Itoa(i), Request: "RQ_" + strconv.Itoa(i) + "."}, maxAnswerLine)
	}
	require.LessOrEqual(t, l.recent.bytes, maxRecentBytes)
	require.Empty(t, l.Recent(Query{Limit: 1, Search: "RQ_0."}))
	require.Equal(t, []string{"kept"}, recentObjects(l, Query{Limit: 9, Search: "olga"}))
}

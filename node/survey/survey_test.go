package survey

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	pb "github.com/meridian-sfu/meridian/internal/meshpb/surveypb"
	"github.com/meridian-sfu/meridian/test/support/clustertest"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

var discard = slog.New(slog.DiscardHandler)

func TestAsk(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := clustertest.New(t)
		var views atomic.Int32
		var log bytes.Buffer
		start := func(id mesh.NodeID, size int) *Survey {
			n := m.Add(id)
			defer n.Start()
			return New(DefaultConfig(), Deps{Cluster: n.Cluster, View: func(room mesh.RoomName) []byte {
				if id == "deaf" {
					time.Sleep(questionTimeout)
					return nil
				}
				views.Add(1)
				return []byte(string(id) + " in " + string(room) + strings.Repeat("!", size))
			}}, slog.New(slog.NewTextHandler(&log, nil)))
		}
		a := start("a", 0)
		start("b", 0)
		start("deaf", 0)
		start("loud", maxAnswerBytes)
		gone := m.Add("gone")
		gone.Start()
		gone.Kill()
		defer a.deps.Cluster.Watch("gone")()
		time.Sleep(3 * time.Second)

		began := time.Now()
		results := make(chan []Answer, 3)
		for range cap(results) { // concurrent calls share the answers
			go func() {
				got, err := a.Ask(t.Context(), "r")
				if err != nil {
					t.Error(err)
				}
				results <- got
			}()
		}
		for range cap(results) {
			got := <-results
			require.Len(t, got, 5)
			require.Equal(t, Answer{Node: "a", View: []byte("a in r")}, got[0])
			require.Equal(t, Answer{Node: "b", View: []byte("b in r")}, got[1])
			require.Equal(t, Answer{Node: "deaf", Problem: "no answer in time"}, got[2])
			require.Equal(t, Answer{Node: "gone", Problem: "no answer in time"}, got[3])
			require.Contains(t, got[4].Problem, cluster.ErrLimit.Error())
		}
		require.Equal(t, DefaultConfig().Timeout, time.Since(began))
		require.EqualValues(t, 3, views.Load())
		require.Contains(t, log.String(), "query of another node not answered")

		_, err := a.Ask(t.Context(), "r")
		require.NoError(t, err)
		require.EqualValues(t, 3, views.Load(), "answers are reused")
		time.Sleep(DefaultConfig().Keep)
		_, err = a.Ask(t.Context(), "r")
		require.NoError(t, err)
		require.EqualValues(t, 6, views.Load(), "old answers are not reused")

		time.Sleep(DefaultConfig().Keep)
		go func() { _, _ = a.Ask(context.Background(), "other") }()
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = a.Ask(ctx, "other")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Len(t, a.queries, 1, "old answers are deleted")
		time.Sleep(DefaultConfig().Timeout)
	})
}

// FuzzQuestion answers arbitrary questions: View gets only valid room names.
func FuzzQuestion(f *testing.F) {
	for _, room := range []string{"", "standup", strings.Repeat("x", 300), "\x00"} {
		b, err := proto.Marshal(&pb.Question{Room: room})
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s := &Survey{log: discard, deps: Deps{View: func(room mesh.RoomName) []byte {
			if _, err := mesh.ParseQualifiedRoom(string(room)); room != "" && err != nil {
				t.Fatal(err)
			}
			return []byte("{}")
		}}}
		if q := new(pb.Question); proto.Unmarshal(b, q) == nil {
			if _, err := s.answer(t.Context(), "b", q); err != nil {
				require.ErrorIs(t, err, mesh.ErrInvalidName)
			}
		}
	})
}

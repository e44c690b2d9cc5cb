package test

import (
	"encoding/binary"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"
)

// A bubble has one clock, so it stands for the wrong one, and the nodes learn that the true time differs.
func TestCallsKeepTheTimeOfTheMesh(t *testing.T) {
	for _, behind := range []time.Duration{time.Minute, -time.Minute} {
		t.Run(behind.String(), func(t *testing.T) {
			inBothMeshes(t, func(t *testing.T) {
				m := newCluster(t, ringFor(10))
				m.behind.Store(int64(behind))
				time.Sleep(5 * time.Second)
				bob := m.c.as("bob")
				bob.subscribe("tablet")
				phone := bob.connect("phone")

				now := time.Now().Add(behind)
				c := m.b.as("alice").call("bob")
				ring := phone.next("ring")
				require.WithinDuration(t, now.Add(10*time.Second), ring.Call.Of("bob").RingsUntil, time.Second)
				require.InDelta(t, 10_000, ring.RingsForMs, 1000)
				pushed := <-m.pushed
				require.Equal(t, ring.Call.Of("bob").RingsUntil.Format(time.RFC3339Nano), pushed.Message["expires_at"])
				require.InDelta(t, 10, pushed.TTL.Seconds(), 1)
				id := uuid.MustParse(c.ID)
				stamped := time.UnixMilli(int64(binary.BigEndian.Uint64(id[:]) >> 16)) // RFC 9562 §5.7
				require.WithinDuration(t, now, stamped, time.Second)
				phone.close()

				require.Equal(t, "tablet missed", m.nextPush())
				phone = m.a.as("bob").connect("phone")
				phone.next("ended")
				phone.next("missed")
			})
		})
	}
}

func TestDeviceRingsAtANodeWhoseClockHasJumped(t *testing.T) {
	inBothMeshes(t, func(t *testing.T) {
		m := newCluster(t)
		m.b.jumped.Store(int64(time.Hour))
		phone := m.b.as("bob").connect("phone")
		time.Sleep(3 * time.Second)
		m.a.as("alice").call("bob")
		phone.next("ring")
	})
}

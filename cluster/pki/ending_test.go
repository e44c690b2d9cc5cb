package pki

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestEnding(t *testing.T) {
	from := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		life, age    time.Duration
		ends, urgent bool
		text         string
	}{
		{life: 30 * 24 * time.Hour, age: 19 * 24 * time.Hour},
		{life: 30 * 24 * time.Hour, age: 21 * 24 * time.Hour, ends: true, text: "it ends in 9 days, on 2030-01-31 00:00:00 UTC, and then"},
		{life: 30 * 24 * time.Hour, age: 28 * 24 * time.Hour, ends: true, urgent: true, text: "2 days"},
		{life: 30 * 24 * time.Hour, age: 31 * 24 * time.Hour, ends: true, urgent: true, text: "it ended on 2030-01-31 00:00:00"},
		{life: 3650 * 24 * time.Hour, age: 3600 * 24 * time.Hour},
		{life: 3650 * 24 * time.Hour, age: 3630 * 24 * time.Hour, ends: true, text: "20 days"},
		{life: 3650 * 24 * time.Hour, age: 3644 * 24 * time.Hour, ends: true, urgent: true, text: "6 days"},
	} {
		w, ends := ending("it", "then", from, from.Add(tc.life), from.Add(tc.age))
		require.Equal(t, tc.ends, ends, "%+v", tc)
		require.Equal(t, tc.urgent, w.Urgent, "%+v", tc)
		require.Contains(t, w.Text, tc.text)
	}
}

// If no node can renew certificates any more, each node reports when its own expires, why it was not renewed, and what to do.
func TestWarningsOfWhatEnds(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		m := newTestMesh(t)
		a, b := m.startTwo()
		id := b.net.Identity()
		late := id.NotAfter().Add(-time.Minute)
		require.Empty(t, b.Warnings(time.Now()))
		require.Empty(t, a.Warnings(time.Now()))
		require.Len(t, a.Warnings(late), 1, "its issuer expires")
		require.Contains(t, a.Warnings(late)[0].Text, "mesh.issuer")
		require.Empty(t, b.Warnings(late), "it would be renewed in time")

		m.mu.Lock()
		m.members[0].Issuer = false
		m.mu.Unlock()
		b.setRenewalResult(b.renew(context.Background()))
		require.Empty(t, b.Warnings(time.Now()), "enough time is left")
		w := b.Warnings(late)
		require.Len(t, w, 1)
		require.True(t, w[0].Urgent)
		require.Contains(t, w[0].Text, "ends in 1 minutes")
		require.Contains(t, w[0].Text, "mesh.issuer")

		m.mu.Lock()
		m.members[0].Issuer = true
		m.mu.Unlock()
		b.setRenewalResult(b.renew(context.Background()))
		require.Empty(t, b.Warnings(late))

		_, caEnds := id.LifeOfFirstCA()
		w = b.Warnings(caEnds.Add(-time.Minute))
		require.Len(t, w, 1)
		require.Contains(t, w[0].Text, "rotate-ca")
	})
}

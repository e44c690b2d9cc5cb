package limits

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func phone(i int) Who {
	return Who{Address: netip.MustParseAddr("198.51.100.1"), Key: "app", Room: mesh.RoomName(fmt.Sprintf("room-%d", i/10)), Identity: mesh.Identity(fmt.Sprint(i))}
}

// Two thousand phones behind one carrier address join within a few seconds, at the node's pace.
func TestManyPhonesShareAnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := DefaultConfig()
		cfg.Joins = 200
		j, began := New(cfg, prometheus.NewRegistry()), time.Now()
		for i := range 2000 {
			require.NoError(t, j.Wait(t.Context(), phone(i)))
		}
		require.InDelta(t, 9.5, time.Since(began).Seconds(), 0.1)
	})
}

// A participant who joins in a loop is delayed, then refused by name. Others join meanwhile, and later the participant can join again.
func TestEachLimitIsNamed(t *testing.T) {
	for limit, cfg := range map[string]Config{
		"joins": {Joins: 1}, "joins_per_address": {JoinsPerAddress: 1}, "joins_per_key": {JoinsPerKey: 1}, "joins_per_room": {JoinsPerRoom: 1}, "joins_per_participant": {JoinsPerParticipant: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := New(cfg, prometheus.NewRegistry())
			var exceeded *ExceededError
			for range 20 {
				if _, exceeded = j.reserve(phone(0), time.Now()); exceeded != nil {
					break
				}
			}
			require.ErrorContains(t, exceeded, "limits."+limit+")")
			require.ErrorAs(t, j.Wait(t.Context(), phone(0)), &exceeded)
			require.EqualValues(t, 1, testutil.ToFloat64(j.refused.WithLabelValues(limit)))
			if limit != "joins" {
				require.NoError(t, j.Wait(t.Context(), Who{Address: netip.MustParseAddr("2001:db8::1"), Key: "other", Room: "other", Identity: "other"}))
			}
			time.Sleep(5 * time.Second)
			require.NoError(t, j.Wait(t.Context(), phone(0)))
		})
	}
}

func TestMemoryIsBounded(t *testing.T) {
	j, now := New(Config{JoinsPerParticipant: 1}, prometheus.NewRegistry()), time.Now()
	for i := range maxTracked + 10 {
		_, err := j.reserve(phone(i), now)
		require.Nil(t, err)
	}
	require.LessOrEqual(t, j.kinds[0].joins.Len(), maxTracked)
}

func TestAddressesOfAHousehold(t *testing.T) {
	require.Equal(t, network(netip.MustParseAddr("2001:db8::1")), network(netip.MustParseAddr("2001:db8::2:3")))
	require.NotEqual(t, network(netip.MustParseAddr("2001:db8::1")), network(netip.MustParseAddr("2001:db8:0:1::1")))
}

func TestValidate(t *testing.T) {
	require.NoError(t, DefaultConfig().Validate())
	require.ErrorContains(t, Config{Joins: -1, Tracks: 1}.Validate(), "limits.joins: must not be negative")
	require.ErrorContains(t, Config{Tracks: 65}.Validate(), "limits.tracks: must be 1 to 64")
	require.ErrorContains(t, Config{Tracks: 1, Messages: 2}.Validate(), "at least 20")
}

package limits

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

func phoneOf(p mesh.Project, i int) Who {
	w := phone(i)
	w.Room, w.Key = p.Room(fmt.Sprint(i)), p.String()
	return w
}

// One project sends 1000 joins a second, and another ten, all from one address.
func TestStormOfOneProjectDelaysNoOther(t *testing.T) {
	j, now, admitted := New(Config{Joins: 100, JoinsPerAddress: 100}, prometheus.NewRegistry()), time.Now(), 0
	for i := range 20_000 {
		now = now.Add(time.Millisecond)
		if _, err := j.reserve(phoneOf("storm", i), now); err == nil {
			admitted++
		}
		if i > 1000 && i%100 == 0 {
			delay, err := j.reserve(phoneOf("calm", i), now)
			require.Nil(t, err)
			require.Zero(t, delay)
			admitted++
		}
	}
	require.InDelta(t, (20+maxWait.Seconds()+turnBurst.Seconds())*100, admitted, 10, "the node's limit holds, and is used")
}

func TestRequestsOfAnAddressCountForEachProject(t *testing.T) {
	r, from := NewRequests(Config{RequestsPerAddress: 1}), phone(0).Address
	for r.AllowIn("storm", from) == nil {
		continue
	}
	require.NoError(t, r.AllowIn("calm", from))
	require.NoError(t, r.Allow(from))
}

func TestRunningCallDoesNotWaitBehindNewcomers(t *testing.T) {
	j, now := New(Config{Joins: 100}, prometheus.NewRegistry()), time.Now()
	for i := range 1000 {
		j.reserve(phoneOf("p", i), now)
	}
	who := phoneOf("p", 1000)
	_, err := j.reserve(who, now)
	require.NotNil(t, err)
	who.Running = true
	delay, err := j.reserve(who, now)
	require.Nil(t, err)
	require.Zero(t, delay)
}

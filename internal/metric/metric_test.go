package metric

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestSeriesExistFromTheStart(t *testing.T) {
	reg := prometheus.NewRegistry()
	counters := Counters("joins_total", "Joins by result.", "result", "ok", "refused")
	require.NoError(t, Register(reg, counters))
	families, err := reg.Gather()
	require.NoError(t, err)
	require.Len(t, families, 1)
	require.Len(t, families[0].GetMetric(), 2)
	require.Error(t, Register(reg, counters), "it is registered already")
}

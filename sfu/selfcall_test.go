package sfu

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestCallSelf(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, newSFU(t, func(c *Config) { c.Listen, c.IncludeLoopback = nil, false }).CallSelf(ctx))
}

func TestCallSelfFailsIfNothingIsForwarded(t *testing.T) {
	cfg := DefaultConfig()
	cfg.IncludeLoopback, cfg.TCPPort = true, -1
	s, err := New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	require.Error(t, s.CallSelf(ctx), "the workers do not run")
	require.NoError(t, s.Run(ctx))
}

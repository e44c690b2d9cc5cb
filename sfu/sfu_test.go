package sfu

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

func TestPortInUse(t *testing.T) {
	s := newSFU(t, nil)
	require.NotZero(t, s.UDPPort())
	require.NotZero(t, s.TCPPort())
	cfg := s.cfg
	cfg.UDPPort = s.UDPPort()
	_, err := New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.ErrorContains(t, err, "UDP 127.0.0.1:")
	cfg.UDPPort, cfg.TCPPort = 0, s.TCPPort()
	_, err = New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.ErrorContains(t, err, "TCP port")
	cfg.TCPPort = -2
	_, err = New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.ErrorContains(t, err, "TCPPort -2")
}

func TestRunEndsEndpoints(t *testing.T) {
	cfg := DefaultConfig()
	cfg.IncludeLoopback, cfg.TCPPort, cfg.MaxEndpoints = true, -1, 1
	s, err := New(cfg, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	require.NoError(t, err)
	c := newClient(t, s, "PA_x", false, nil)
	_, err = s.NewEndpoint(EndpointConfig{}, c)
	require.ErrorIs(t, err, ErrFull)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	require.NoError(t, s.Run(ctx))
	<-c.ep.Done()
	_, err = s.NewEndpoint(EndpointConfig{}, c)
	require.ErrorIs(t, err, ErrClosed)
	require.Equal(t, Failed, c.ep.Stats().State)
}

func TestCommandOverflowEndsTheEndpoint(t *testing.T) {
	testbubble.Run(t, func(t *testing.T) {
		s := newSFU(t, nil)
		c := newClient(t, s, "PA_x", true, nil)
		block := make(chan struct{})
		c.ep.do(func() { <-block })
		for range 2 * maxCommands {
			c.ep.Unsubscribe("TR_x")
		}
		close(block)
		select {
		case <-c.ep.Done():
		case <-time.After(patience):
			t.Fatal("goes on")
		}
		require.ErrorIs(t, c.ep.Err(), ErrOverloaded)
	})
}

func TestConfigValidate(t *testing.T) {
	require.NoError(t, DefaultConfig().Validate())
	err := Config{UDPPort: -1, TCPPort: 70000}.Validate()
	for _, name := range []string{"UDPPort", "TCPPort", "ICEKeepalive", "KeyframeInterval", "EgressPackets", "MaxEndpoints"} {
		require.ErrorContains(t, err, name)
	}
}

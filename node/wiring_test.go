package node

import (
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/test/support/testbubble"
)

// A field that a layer's constructor forgets stays nil, and some would only be used during a failure.
func TestPartsHaveTheirDependencies(t *testing.T) {
	optional := []string{"Trace", "Certificate", "Wildcard"}
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		a, err := assemble(emulatedConfig(t), slog.New(slog.DiscardHandler), prometheus.NewRegistry())
		require.NoError(t, err)
		defer a.closers.close()
		checked := 0
		for _, layer := range []any{a.mesh, a.media, a.media.edgeParts, a.services, a.entry, a.ops} {
			for field, part := range reflect.ValueOf(layer).Elem().Fields() {
				require.False(t, part.IsNil(), "%T lacks %s", layer, field.Name)
				if part.Kind() != reflect.Pointer || !strings.Contains(field.Type.Elem().PkgPath(), "/node/internal/") {
					continue
				}
				deps := part.Elem().FieldByName("deps")
				if !deps.IsValid() || field.Name == "sessions" {
					continue
				}
				for dep, v := range deps.Fields() {
					assert.False(t, v.IsZero() && !slices.Contains(optional, dep.Name), "%s.%s", field.Name, dep.Name)
				}
				checked++
			}
		}
		require.Greater(t, checked, 10)
	})
}

func TestFailedNewReleasesItsPorts(t *testing.T) {
	testbubble.RunWithLibraries(t, func(t *testing.T) {
		cfg, log := emulatedConfig(t), slog.New(slog.DiscardHandler)
		taken, err := cfg.Host.ListenTCP(cfg.HTTP.Listen.Port()) // the last port that a node binds
		require.NoError(t, err)
		_, err = New(cfg, log, prometheus.NewRegistry())
		require.ErrorContains(t, err, "http.listen")
		require.NoError(t, taken.Close())

		n, err := New(cfg, log, prometheus.NewRegistry())
		require.NoError(t, err, "the other ports and Raft's files are free again")
		n.closers.close()
	})
}

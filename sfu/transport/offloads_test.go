package transport

import (
	"bytes"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
)

// A gauge and one line in the log show that UDP segmentation is missing, whether the system lacks it from the start or
// an interface rejects it later.
func TestMissingSegmentationIsLogged(t *testing.T) {
	for _, late := range []bool{false, true} {
		var text bytes.Buffer
		log, reg := slog.New(slog.NewTextHandler(&text, nil)), prometheus.NewRegistry()
		cfg := Config{Listen: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, TCPPort: -1}
		s, err := Open(cfg, log, nil)
		require.NoError(t, err)
		defer s.Close()
		m, client := s.media[cfg.Listen[0]], loopback(t)
		for _, w := range m.Writers {
			w.SetSegments(true) // whatever loopback can do
		}
		if late && !s.segments() {
			t.Skip("the system never has it")
		}
		lose := func() { m.Writers[len(m.Writers)-1].SetSegments(false) } // one is enough
		lines := func() int { return strings.Count(text.String(), "no UDP segmentation offload") }
		gauge := func() (value float64) {
			families, err := reg.Gather()
			require.NoError(t, err)
			for _, f := range families {
				if f.GetName() == "meridian_sfm_udp_segmentation" {
					return f.GetMetric()[0].GetGauge().GetValue()
				}
			}
			t.Fatal("no gauge")
			return 0
		}
		if !late {
			lose()
		}
		s.ReportOffloads(log, reg)
		if late {
			require.Zero(t, lines())
			require.EqualValues(t, 1, gauge())
			lose()
		}
		for range 2 {
			for i := range m.Writers {
				_, err := m.Write(i, []udpbatch.Message{{To: client.LocalAddr().(*net.UDPAddr).AddrPort(), Data: []byte{1, 2, 3}, Segment: 2}})
				require.NoError(t, err)
			}
		}
		require.Equal(t, 1, lines(), text.String())
		require.Zero(t, gauge())
	}
}

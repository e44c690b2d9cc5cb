package recording

import (
	"encoding/json"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

var allowedNetworks = []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")}

// No address is dialled: the test only asks the check.
func TestOnlyTheDefaultProjectNamesPrivateAddresses(t *testing.T) {
	s := &Service{cfg: Config{WebhookNetworks: allowedNetworks}}
	bucketAt := func(endpoint string) compose.Output {
		return compose.Output{Format: compose.MP4, Store: &storage.Config{S3: storage.S3Config{Endpoint: endpoint, Bucket: "abc"}}}
	}
	for host, allowed := range map[string]bool{
		"192.0.2.1": true, "[2001:db8::1]": true, "10.1.0.1": true, "[::ffff:10.1.0.1]": true,
		"10.2.0.1": false, "127.0.0.1": false, "0.0.0.0": false, "[::1]": false, "[::ffff:10.2.0.1]": false, "[64:ff9b::a02:1]": false,
	} {
		for _, o := range []compose.Output{
			{Format: compose.RTMP, URL: "rtmp://" + host + "/live/s3cret"},
			{Format: compose.SRT, URL: "srt://" + host + ":9000"},
			bucketAt(host + ":9000"),
			bucketAt("http://" + host + "/s3"),
		} {
			outputs := []compose.Output{{Format: compose.MP4}, bucketAt(""), o}
			local := host == "127.0.0.1" || host == "0.0.0.0" || host == "[::1]"
			require.Equal(t, local, s.checkAddresses(t.Context(), mesh.DefaultProject, outputs) != nil, host)
			if problem := s.checkAddresses(t.Context(), shop, outputs); allowed {
				require.Nil(t, problem, host)
			} else {
				require.NotNil(t, problem, host)
				require.ErrorIs(t, problem, ErrInvalid)
				require.NotContains(t, problem.Text, "s3cret")
			}
		}
	}
}

// No worker runs, so nothing is sent.
func TestStreamsOfAProjectAreChecked(t *testing.T) {
	inMeshOf(t, "abc", func(c *Config) { c.Compose, c.WebhookNetworks = ComposeOnWorker, allowedNetworks }, func(t *testing.T, m *testMesh) {
		to := func(host string) []compose.Output {
			return []compose.Output{{Format: compose.RTMP, URL: "rtmp://" + host + "/live/key"}}
		}
		_, err := m.b.Start(t.Context(), Request{Kind: OfRoom, Room: shop.Room("r"), Job: compose.Job{Outputs: to("10.2.0.1")}})
		require.ErrorContains(t, err, "recording.webhook_networks")
		id := m.b.record(Request{Kind: OfRoom, Room: shop.Room("r"), Job: compose.Job{Outputs: to("10.1.0.1")}})
		ofDefault := m.b.record(Request{Kind: OfRoom, Room: "r", Job: compose.Job{Outputs: to("10.2.0.1")}})
		time.Sleep(5 * time.Second)
		_, err = m.c.In(shop).UpdateStreams(t.Context(), id, to("10.2.0.1"), nil)
		require.ErrorContains(t, err, "recording.webhook_networks")
		submitted := func(id string) (job compose.Job) {
			data, err := os.ReadFile(filepath.Join(m.cfg.Storage.Folder, compose.QueueFolder, id, "job.json"))
			require.NoError(t, err)
			require.NoError(t, json.Unmarshal(data, &job))
			return job
		}
		require.True(t, submitted(id).OnlyPublic)
		require.Equal(t, allowedNetworks, submitted(id).Networks)
		require.False(t, submitted(ofDefault).OnlyPublic)
		require.True(t, submitted(ofDefault).NotLocal)
	})
}

package test

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/livekit/protocol/livekit"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/tests3"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

func TestScheduledBackupsAreEncryptedByDefault(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		bucket, cfg := tests3.New(), machines(t, "a")[0]
		cfg.Projects.SealKey = strings.Repeat("s", 32)
		cfg.Backup = backup.Schedule{Every: time.Minute, Keep: 1, Storage: storage.Config{S3: storage.S3Config{
			Endpoint: "http://s3.example", Region: tests3.Region, Bucket: tests3.Bucket,
			AccessKey: tests3.AccessKey, Secret: tests3.Secret, Transport: bucket,
		}}}
		runReady(t, cfg)
		time.Sleep(time.Minute)
		require.Len(t, bucket.Keys(), 2)
		for _, key := range bucket.Keys() {
			stored, _ := bucket.Object(key)
			require.False(t, bytes.Contains(stored, []byte(`"release"`)), "%s is not encrypted", key)
		}
	})
}

func TestDeadWebhookReceiverWarns(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		cfg := machines(t, "a")[0]
		host := cfg.Host.Addr().String() + ":9"
		cfg.Webhooks = []node.Webhook{{URL: "http://" + host + "/hooks/s3cret"}}
		n := runReady(t, cfg)
		_, err := defaultApplication.roomService(n).CreateRoom(t.Context(), &livekit.CreateRoomRequest{Name: "standup"})
		require.NoError(t, err)
		time.Sleep(6 * time.Minute)
		warnings := strings.Join(n.status(t).Warnings, "\n")
		require.Contains(t, warnings, `webhook receiver "`+host)
		require.NotContains(t, warnings, "s3cret")
		status, public := n.page(t, "/readyz")
		require.Equal(t, http.StatusOK, status)
		require.NotContains(t, public, host)
		_, metrics := n.page(t, "/metrics")
		require.Regexp(t, `meridian_node_warning\{about="webhooks".*\} 1`, metrics)
	})
}

func TestBackupsWithoutAnyKeyAreRefused(t *testing.T) {
	cfg := machines(t, "a")[0]
	cfg.Projects.SealKey, cfg.Backup.Storage.Folder = "", t.TempDir()
	require.ErrorContains(t, node.DryRun(cfg), "backup.storage.key")
}

// The test's requests come from loopback, as those of a proxy on the machine do. Nothing is sent to the URL.
func TestMetricsBehindAProxyNeedTheAdminToken(t *testing.T) {
	for url, want := range map[string]int{"": http.StatusOK, "wss://192.0.2.1": http.StatusUnauthorized} {
		t.Run(url, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				cfg := machines(t, "a")[0]
				cfg.HTTP.OpenStatus, cfg.HTTP.ClientURL = false, url
				n := runReady(t, cfg)
				n.url = "ws://" + cfg.HTTP.Listen.String()
				status, _ := n.page(t, "/metrics")
				require.Equal(t, want, status)
				status, _ = n.ask(t, testAdminToken, http.MethodGet, "/metrics", "")
				require.Equal(t, http.StatusOK, status)
			})
		})
	}
}

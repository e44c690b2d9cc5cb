package recording

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// No address is dialed: the test only asks the check.
func TestNoProjectNamesTheMachineItself(t *testing.T) {
	s := new(Service)
	for _, host := range []string{"127.0.0.1", "localhost", "[::1]", "0.0.0.0", "169.254.0.1", "[fe80::1]"} {
		for _, o := range []compose.Output{
			{Format: compose.RTMP, URL: "rtmp://" + host + "/live/key"},
			{Format: compose.MP4, Store: &storage.Config{S3: storage.S3Config{Endpoint: host + ":9000", Bucket: "abc"}}},
		} {
			for _, p := range []mesh.Project{mesh.DefaultProject, shop} {
				problem := s.checkAddresses(t.Context(), p, []compose.Output{o})
				require.NotNil(t, problem, "%s of %s", host, p)
				require.Contains(t, problem.Text, "recording.webhook_networks")
			}
		}
	}
}

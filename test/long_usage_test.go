//go:build long

package test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// The load generator runs two projects on three processes, with clients that come and go. Halfway a node gets SIGKILL, late in a second, when it has
// the most to lose. The generator's own count is the reference. Run it with -v for the figures.
func TestUsageAgreesWithTheLoadGenerator(t *testing.T) {
	const length = 80 * time.Second
	t.Setenv("MERIDIAN_PROJECTS_SEAL_KEY", strings.Repeat("seal", 8))
	m := startProcesses(t, testneed.Meridian(t), newHookLog(t).url, "ap-south", "eu-west", "us-east")
	victim := m.nodes[2]
	projects := []struct {
		id, media string
		result    load.Result
	}{{id: "meetings", media: "both"}, {id: "radio", media: "audio"}}

	var running sync.WaitGroup
	defer running.Wait()
	for i := range projects {
		p := &projects[i]
		var created api.ProjectAnswer
		_, err := request(t.Context(), "POST", m.nodes[0].url+"/v1/projects", testAdminToken, fmt.Sprintf(`{"id":%q}`, p.id), &created)
		require.NoError(t, err)
		sc := load.DefaultScenario()
		for _, n := range m.nodes {
			sc.URLs = append(sc.URLs, strings.Replace(n.url, "http", "ws", 1))
		}
		sc.Key, sc.Secret, sc.Room, sc.Media = created.Key.ID, created.Key.Secret, "standup", p.media
		sc.Publishers, sc.Subscribers, sc.VideoRate, sc.Encodings, sc.Churn, sc.Duration = 3, 9, 300_000, 1, 0.5, length
		running.Go(func() {
			var err error
			p.result, err = load.Run(t.Context(), sc, nil)
			assert.NoError(t, err, p.id)
		})
	}
	time.Sleep(time.Until(time.Now().Add(length / 2).Truncate(time.Second).Add(900 * time.Millisecond)))
	victim.kill(t)
	running.Wait()

	time.Sleep(time.Second) // Nodes take the last leaves.
	today := time.Now().UTC()
	for _, p := range projects {
		var usage api.ProjectUsage
		url := fmt.Sprintf("%s/v1/projects/%s/usage?from=%s&to=%s", m.nodes[1].url, p.id, today.AddDate(0, 0, -1).Format(time.DateOnly), today.Format(time.DateOnly))
		_, err := request(t.Context(), "GET", url, testAdminToken, "", &usage)
		require.NoError(t, err)
		var stored load.Bill
		for _, r := range usage.Usage {
			stored.ParticipantMinutes, stored.BytesIn, stored.BytesOut = stored.ParticipantMinutes+r.ParticipantMinutes, stored.BytesIn+r.BytesIn, stored.BytesOut+r.BytesOut
		}
		compare := func(what string, mesh, generator float64) {
			t.Logf("%-8s %-9s mesh %13.3f  generator %13.3f  ratio %.4f", p.id, what, mesh, generator, mesh/generator)
			assert.InEpsilon(t, generator, mesh, 0.01, "%s of %s", what, p.id)
		}
		compare("minutes", stored.ParticipantMinutes, p.result.Bill.ParticipantMinutes)
		compare("bytes in", float64(stored.BytesIn), float64(p.result.Bill.BytesIn))
		compare("bytes out", float64(stored.BytesOut), float64(p.result.Bill.BytesOut))
	}
}

package recording

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

func TestTimelineNamesTheAudience(t *testing.T) {
	inCluster(t, nil, func(t *testing.T, m *testMesh) {
		for name, change := range map[mesh.Identity]func(*mesh.Participant){
			"speaker":  func(*mesh.Participant) {},
			"viewer":   func(p *mesh.Participant) { p.Permission.CanPublish = false },
			"agent":    func(p *mesh.Participant) { p.Kind = "agent" },
			"recorder": func(p *mesh.Participant) { p.Permission.Recorder = true },
		} {
			m.enter(name)
			m.change(name, func(p *mesh.Participant) { p.Permission.CanPublish = true; change(p) })
		}
		room := ofAda()
		room.Kind, room.Sources = OfRoom, nil
		ofRoom, ofTrack := m.a.record(room), m.a.record(ofAda())
		time.Sleep(2 * time.Second)
		m.change("viewer", func(p *mesh.Participant) { p.Permission.CanPublish = true })
		m.change("speaker", func(p *mesh.Participant) { p.Permission.CanPublish = false })
		time.Sleep(2 * time.Second)
		audience := func(id string) map[string]string {
			m.a.end(id)
			all := map[string]string{}
			for _, e := range m.a.events(id, timeline.Joined) {
				all[e.Identity] += fmt.Sprint(e.Audience, " ")
			}
			return all
		}
		require.Equal(t, map[string]string{"ada": "true ", "speaker": "false true ", "viewer": "true false ", "agent": "true ", "recorder": "true "}, audience(ofRoom))
		require.Equal(t, map[string]string{"ada": "false "}, audience(ofTrack), "a participant whom the request names has a tile")
	})
}

package status

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// activityTimeout is enough to connect across an ocean and to ask.
const activityTimeout = 2 * time.Second

// ActivityDeps has what NewActivity builds on.
type ActivityDeps struct {
	Cluster  *cluster.Cluster
	Webhooks *webhook.Webhooks
	KeysUsed func(selected func(key string) bool) map[string]time.Time
}

// Activity collects for the console what each node remembers: the uses of API keys, and deliveries of webhooks.
type Activity struct {
	deps ActivityDeps

	projects *cluster.Method[mesh.Project, api.Activity]
}

// NewActivity creates the collector, and registers its service with the cluster.
func NewActivity(deps ActivityDeps) *Activity {
	a := &Activity{deps: deps}
	s := deps.Cluster.Service("activity", cluster.Limits{RequestBytes: 8 << 10, AnswerBytes: 2 << 20, Parallel: 32})
	a.projects = cluster.NewMethod(s, "project", activityTimeout,
		func(_ context.Context, _ mesh.NodeID, id *mesh.Project) (*api.Activity, error) {
			return a.own(*id), nil
		})
	return a
}

func (a *Activity) own(id mesh.Project) *api.Activity {
	out := &api.Activity{KeysUsed: a.deps.KeysUsed(func(key string) bool { return token.ProjectOf(key) == id })}
	for _, try := range a.deps.Webhooks.Attempts(id) {
		out.Deliveries = append(out.Deliveries, api.Delivery{
			Time: try.Time, Node: a.deps.Cluster.Self(), ID: try.ID, Event: try.Name, Receiver: try.Host, Attempts: try.Count,
			Problem: try.Problem,
		})
	}
	for _, s := range a.deps.Webhooks.Status() {
		if s.Project == id {
			out.Waiting += s.Waiting
		}
	}
	return out
}

// OfProject is api.Deps.Activity.
func (a *Activity) OfProject(ctx context.Context, id mesh.Project) ([]api.Activity, []mesh.Missing) {
	answered, missing := a.projects.Gather(ctx, &id)
	answers := make([]api.Activity, len(answered))
	for i, r := range answered {
		answers[i] = *r.Answer
	}
	return answers, missing
}

package node

import (
	"context"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/api"
	"github.com/meridian-sfu/meridian/services/webhook"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// activityTimeout is enough to connect across an ocean and to ask.
const activityTimeout = 2 * time.Second

// activityReporter collects for the console what each node remembers: its audit log, the uses of API keys, and deliveries of webhooks.
type activityReporter struct {
	cluster  *cluster.Cluster
	keyUses  *keyUses
	webhooks *webhook.Webhooks

	lines    *cluster.Method[audit.Query, []audit.Line]
	projects *cluster.Method[mesh.Project, api.Activity]
}

func (n *Node) buildActivity() {
	ar := &n.activity
	*ar = activityReporter{cluster: n.cluster, keyUses: &n.keyUses, webhooks: n.webhooks}
	s := n.cluster.Service("activity", cluster.Limits{RequestBytes: 8 << 10, AnswerBytes: 2 << 20, Parallel: 32})
	ar.lines = cluster.NewMethod(s, "audit", activityTimeout, func(_ context.Context, _ mesh.NodeID, q *audit.Query) (*[]audit.Line, error) {
		return new(n.audit.Recent(*q)), nil
	})
	ar.projects = cluster.NewMethod(s, "project", activityTimeout, func(_ context.Context, _ mesh.NodeID, id *mesh.Project) (*api.Activity, error) {
		return ar.own(*id), nil
	})
}

func (ar *activityReporter) own(id mesh.Project) *api.Activity {
	out := &api.Activity{KeysUsed: ar.keyUses.of(func(key string) bool { return token.ProjectOf(key) == id })}
	for _, a := range ar.webhooks.Attempts(id) {
		out.Deliveries = append(out.Deliveries, api.Delivery{
			Time: a.Time, Node: ar.cluster.Self(), ID: a.ID, Event: a.Name, Receiver: a.Host, Attempts: a.Count, Problem: a.Problem,
		})
	}
	for _, s := range ar.webhooks.Status() {
		if s.Project == id {
			out.Waiting += s.Waiting
		}
	}
	return out
}

// ofProject is api.Deps.Activity.
func (ar *activityReporter) ofProject(ctx context.Context, id mesh.Project) ([]api.Activity, []mesh.Missing) {
	return answersOf(ar.projects.Gather(ctx, &id))
}

// auditLines is api.Deps.ReadAudit.
func (ar *activityReporter) auditLines(ctx context.Context, q audit.Query) ([]audit.Line, []mesh.Missing) {
	parts, missing := answersOf(ar.lines.Gather(ctx, &q))
	return slices.Concat(parts...), missing
}

func answersOf[A any](answered []cluster.Result[A], missing []mesh.Missing) ([]A, []mesh.Missing) {
	answers := make([]A, len(answered))
	for i, r := range answered {
		answers[i] = *r.Answer
	}
	return answers, missing
}

package status

import (
	"sync/atomic"

	"github.com/meridian-sfu/meridian/cluster/raft"
	"github.com/meridian-sfu/meridian/gossip"
	"github.com/meridian-sfu/meridian/node/certificate"
	"github.com/meridian-sfu/meridian/node/health"
	"github.com/meridian-sfu/meridian/node/internal/drain"
	"github.com/meridian-sfu/meridian/tenant/registry"
)

// CheckAdvice stands for an error of the configuration in the log and in /readyz, because a typo can make a secret the
// name of a key.
const CheckAdvice = "'meridian check-config' says what is wrong"

// SharedConfig is the node's copy of the mesh's shared configuration.
type SharedConfig interface {
	UpToDate() bool // false while the node may have an API key that was withdrawn
	Unusable() bool // whether the latest version is not in force
}

// ReadinessDeps has what NewReadiness builds on.
type ReadinessDeps struct {
	Gossip      *gossip.Gossip
	Raft        *raft.Ownership
	Registry    *registry.Registry
	Health      *health.Monitor
	Draining    *drain.State
	Certificate *certificate.Manager // nil without TLS
	Shared      SharedConfig
}

// Readiness decides whether the node can serve clients and applications.
type Readiness struct {
	cfg  Config
	deps ReadinessDeps

	ready atomic.Bool // stays true once set: a node that loses quorum keeps serving
}

// NewReadiness creates the readiness check.
func NewReadiness(cfg Config, deps ReadinessDeps) *Readiness {
	return &Readiness{cfg: cfg, deps: deps}
}

// Problems returns the reasons why the node cannot accept clients, if any.
func (rd *Readiness) Problems() []string {
	var why []string
	if rd.deps.Draining.Active() {
		why = append(why, "the node is draining")
	}
	if self, _ := rd.deps.Gossip.Lookup(rd.cfg.Node); self.Failing && health.Outliers(rd.deps.Gossip.Members())(self) {
		why = append(why, "the node serves clients badly: "+rd.deps.Health.Problem())
	}
	if rd.deps.Certificate != nil {
		if p := rd.deps.Certificate.Problem(); p != "" {
			why = append(why, p)
		}
	}
	if rd.deps.Shared.Unusable() {
		why = append(why, "the shared configuration is not valid on this node: "+CheckAdvice)
	}
	if !rd.ready.Load() {
		switch group := rd.deps.Raft.Status(); {
		case rd.cfg.Joins && len(rd.deps.Gossip.Members()) < 2 && group.Leader != rd.cfg.Node: // A survivor leads alone.
			text := "no other node of the mesh answers yet: start the others, " +
				"or check mesh.seeds and that UDP is open between the nodes"
			// for example, a certificate that is not valid by this machine's clock
			if last := rd.deps.Gossip.Status().JoinError; last != "" {
				text += "; the last error: " + last
			}
			why = append(why, text)
		case !group.Ready && group.WaitsFor != "":
			why = append(why, "the ownership group has no leader yet: this node waits for "+group.WaitsFor)
		case !group.Ready:
			why = append(why, "the ownership group has no leader yet")
		case !rd.deps.Registry.CaughtUp(), !rd.deps.Shared.UpToDate():
			why = append(why, "the node has not caught up with the ownership group yet")
		default:
			rd.ready.Store(true)
		}
	}
	return why
}

// JoinedMesh reports whether the node has been part of its mesh since it started.
func (rd *Readiness) JoinedMesh() bool { return rd.ready.Load() || rd.deps.Raft.Status().Ready }

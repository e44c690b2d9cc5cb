package ownership

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// surveyEvery is the minimum interval between surveys of the groups in a mesh that has several, or one without a leader.
const surveyEvery = time.Second

// sayAfter is how long a node waits for something before it logs that.
const sayAfter = 2 * time.Second

// bind assigns the data folder to the group id, before Raft writes state of that group.
func (o *Ownership) bind(id string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.member.bound == id {
		return nil
	}
	if o.member.bound != "" || o.raft == nil {
		return fmt.Errorf("%w: %s", ErrForeignCluster, o.store.dir)
	}
	if err := o.store.setCluster(id); err != nil {
		return err
	}
	o.member.bound = id
	return nil
}

// adopt makes id this node's group and announces it through gossip. Both fields change together, so that a node asking meanwhile
// learns either that this node waits to start a group or that it knows one. Otherwise it would start a second group.
func (o *Ownership) adopt(id string) {
	o.mu.Lock()
	if o.member.cluster != id {
		o.watch.remote = groupInfo{} // or this node would name the former group's voters as those of this one
	}
	o.member.cluster, o.member.waiting = id, false
	o.mu.Unlock()
	o.deps.AnnounceCluster(id)
	o.log.Info("group known", "cluster", id)
}

// clusterLoop finds the mesh's group, or founds one if there is none and this node may do so. It also makes sure that the mesh
// keeps to a single group.
func (o *Ownership) clusterLoop(ctx context.Context) error {
	if id := o.clusterID(); id != "" {
		o.adopt(id)
	}
	o.mu.Lock()
	o.member.waiting = o.cfg.Bootstrap && o.member.cluster == ""
	o.mu.Unlock()
	start := time.Now()
	var next time.Time // no survey of the groups before this time
	var foreignSince, leaderless time.Time
	for first := true; first || wait.For(ctx, o.cfg.StatusInterval); first = false {
		o.observe()
		members, mine := o.others(), o.clusterID()
		if announced := otherGroups(mine, members); len(announced) > 0 {
			leaderless = time.Time{}
			if mine == "" && len(announced) == 1 {
				o.adopt(announced[0])
				continue
			}
			if time.Now().Before(next) {
				continue
			}
			stays, err := o.meet(ctx, mine, members, &foreignSince)
			if err != nil {
				return err
			}
			next = time.Now().Add(surveyEvery)
			if !stays { // prevents two groups that leave for each other from doing so in step
				next = next.Add(rand.N(surveyEvery))
			}
			continue
		}
		foreignSince = time.Time{}
		switch ready := o.Status().Ready; {
		case mine == "":
			waits := o.awaits(ctx, members, time.Since(start))
			o.setWaitsFor(waits)
			if waits == "" {
				if err := o.found(ctx, newClusterID(foundedPrefix, time.Now()), nil); err != nil {
					return err
				}
			}
		case ready:
			o.setWaitsFor("")
			leaderless = time.Time{}
		case leaderless.IsZero():
			leaderless = time.Now()
		case time.Since(leaderless) < o.cfg.BootstrapWait || time.Now().Before(next):
		default:
			next = time.Now().Add(surveyEvery)
			if err := o.diagnoseNoLeader(ctx, members); err != nil {
				return err
			}
		}
	}
	return nil
}

// otherGroups returns the other groups that live nodes announce, each once.
func otherGroups(mine string, members []mesh.NodeInfo) []string {
	var out []string
	for _, m := range members {
		if m.RaftCluster != "" && m.RaftCluster != mine && !slices.Contains(out, m.RaftCluster) {
			out = append(out, m.RaftCluster)
		}
	}
	return out
}

// meet decides whether this node stays with its group when the mesh has several. stays is false if it should leave but may not do
// so yet. An error ends Raft on this node so that it can join the other group. If both groups belong to established meshes, the
// error stops the node, because an operator must decide between them.
func (o *Ownership) meet(ctx context.Context, mine string, members []mesh.NodeInfo, since *time.Time) (stays bool, err error) {
	winner, own := o.survey(ctx, members)
	if winner.id == mine || winner.id == "" {
		*since = time.Time{}
		return true, nil
	}
	o.mu.Lock()
	bound := o.member.bound != ""
	o.mu.Unlock()
	if !bound {
		o.adopt(winner.id)
		return true, nil
	}
	if since.IsZero() {
		*since = time.Now()
		o.log.Warn("this mesh has another group, which stays", "cluster", winner.id, "mine", mine)
	}
	if own.logs == 0 || !own.founded.IsZero() && !own.founded.Before(winner.founded) {
		if !o.giveWay(ctx, winner) {
			return false, nil
		}
		o.log.Warn("this node leaves its group for the one that stays", "cluster", winner.id, "mine", mine)
		o.mu.Lock()
		o.member.joins = winner.id // kept secret until this Raft has stopped: others would take its streams for those of the other group
		o.mu.Unlock()
		return true, errGivesWay
	}
	if time.Since(*since) < o.cfg.BootstrapWait {
		return true, nil
	}
	return true, fmt.Errorf("%w: %s holds group %s, but this mesh has group %s: move the folder away so that this node joins the mesh's group, or take the node out of this mesh",
		ErrForeignCluster, o.store.dir, mine, winner.id)
}

// diagnoseNoLeader finds out why the group has no leader: voters are away, or its log is lost for good.
func (o *Ownership) diagnoseNoLeader(ctx context.Context, members []mesh.NodeInfo) error {
	o.mu.Lock()
	bound := o.member.bound != ""
	o.mu.Unlock()
	switch gone, mine := o.lost(ctx, members); {
	case gone && mine && bound:
		o.mu.Lock()
		o.member.joins = o.member.cluster // any value: Raft will run again
		o.mu.Unlock()
		return errRecovers
	case gone && mine:
		return o.refound(ctx)
	case gone:
		o.setWaitsFor("another node to start a group in place of the lost one")
		return nil
	}
	var away []string
	for _, v := range o.Status().Voters {
		if v != o.self && !slices.ContainsFunc(members, func(m mesh.NodeInfo) bool { return m.ID == v }) {
			away = append(away, string(v))
		}
	}
	if len(away) > 0 {
		o.setWaitsFor("voters that are away: " + strings.Join(away, ", "))
	} else {
		o.setWaitsFor("an election")
	}
	return nil
}

// setWaitsFor records what this node waits for, for Status, and logs it once if the wait is long.
func (o *Ownership) setWaitsFor(what string) {
	o.mu.Lock()
	say := o.waits.note(what, time.Now())
	o.mu.Unlock()
	if say {
		o.log.Warn("this node waits because it has no group with a leader", "for", what)
	}
}

// waits is what a node without a leader waits for.
type waits struct {
	what   string // empty if it does not wait
	since  time.Time
	logged bool
}

// note records what the node waits for, and reports whether to log it: once, if the wait is long.
func (w *waits) note(what string, now time.Time) (log bool) {
	if w.what != what {
		*w = waits{what: what, since: now}
	}
	log = what != "" && !w.logged && now.Sub(w.since) >= sayAfter
	w.logged = w.logged || log
	return log
}

// others returns the live members except this node.
func (o *Ownership) others() []mesh.NodeInfo {
	return slices.DeleteFunc(slices.Clone(o.deps.Members()), func(m mesh.NodeInfo) bool { return m.ID == o.self })
}

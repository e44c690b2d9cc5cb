package raft

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// surveyEvery is the minimum interval between surveys of the groups in a mesh that has several, or one without a leader.
const surveyEvery = time.Second

// sayAfter is how long a node waits for something before it logs that.
const sayAfter = 2 * time.Second

// anElection is what a node without a leader waits for, unless it knows better.
const anElection = "an election"

// bind assigns the data folder to the group id, before Raft writes state of that group.
func (o *Ownership) bind(id string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.member.bound == id {
		return nil
	}
	if o.member.bound != "" || o.raft == nil || o.member.joins != "" {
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
	o.setClusterLocked(id)
	o.member.waiting = false
	o.mu.Unlock()
	o.deps.AnnounceCluster(id)
	o.log.Info("group known", "cluster", id)
}

// clusterLoop finds the mesh's group, or founds one if there is none and this node may do so. It also makes sure that the mesh
// keeps to a single group.
func (o *Ownership) clusterLoop(ctx context.Context, r *raft.Raft) error {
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
		o.remember(r)
		members, mine := o.others(), o.clusterID()
		if announced := otherGroups(mine, members); len(announced) > 0 {
			leaderless = time.Time{}
			if mine == "" && len(announced) == 1 {
				o.adopt(announced[0])
				o.setWaitsFor("")
				continue
			}
			if time.Now().Before(next) {
				continue
			}
			stays, err := o.meet(ctx, r, members, &foreignSince)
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
				if err := o.found(r); err != nil {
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
			if err := o.diagnoseNoLeader(ctx, r, members); err != nil {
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
func (o *Ownership) meet(ctx context.Context, r *raft.Raft, members []mesh.NodeInfo, since *time.Time) (stays bool, err error) {
	mine, c, now := o.clusterID(), o.survey(ctx, members), time.Now()
	own := o.groupStatus(mine, c)
	winner := own
	for _, id := range otherGroups(mine, members) {
		if s := o.groupStatus(id, c); len(s.nodes) > 0 && (winner.id == "" || s.beats(winner, now)) {
			winner = s
		}
	}
	if winner.id == mine {
		*since = time.Time{}
		if !o.Status().Ready {
			o.setWaitsFor(o.obstacle(own))
		}
		return true, nil
	}
	if since.IsZero() && mine != "" {
		*since = now
		o.log.Warn("this mesh has another group, which stays", "cluster", winner.id, "mine", mine)
	}
	younger := !own.founded.IsZero() && !own.founded.Before(winner.founded)
	replaced := own.lost() && (winner.refounded || own.logs == 0)
	mayRevive := !own.quorate() && !own.lost()
	switch {
	case younger, replaced, r.LastIndex() == 0 && (!mayRevive || winner.settled(now)):
		return o.giveWay(ctx, winner)
	case mayRevive:
		o.setWaitsFor(fmt.Sprintf("%s. Other nodes have group %s: to join that instead, stop this node and move %s away", o.obstacle(own), winner.id, o.store.dir))
		return true, nil
	case time.Since(*since) < o.cfg.BootstrapWait:
		return true, nil
	}
	return true, fmt.Errorf("%w: %s holds group %s, but this mesh has group %s: move the folder away so that this node joins the mesh's group, or take the node out of this mesh",
		ErrForeignCluster, o.store.dir, mine, winner.id)
}

// errGivesWay ends Raft on this node so that it can join the group its own gives way to.
var errGivesWay = errors.New("ownership: the group gives way to another")

// giveWay leaves this node's group for the winner. It returns false if the winner's nodes are about to leave their group too: then
// one side must stay.
func (o *Ownership) giveWay(ctx context.Context, winner groupStatus) (bool, error) {
	o.mu.Lock()
	mine, bound := o.member.cluster, o.member.bound != ""
	o.member.leaving = bound // announced before asking, so that of two nodes leaving at once at least one notices the other
	o.mu.Unlock()
	if !bound {
		o.adopt(winner.id)
		return true, nil
	}
	for _, g := range o.askAll(ctx, winner.nodes) {
		if g.GetClusterId() == winner.id && !g.GetLeaving() {
			o.log.Warn("this node leaves its group for the one that stays, and sets its log aside", "cluster", winner.id, "mine", mine)
			if !winner.refounded {
				o.noteLoss("this node has left a second Raft group for that of the mesh, which lacks the changes made in it")
			}
			return true, o.restart(winner.id, errGivesWay)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.member.leaving = false
	return false, nil
}

// diagnoseNoLeader finds out why the group has no leader, and has it replaced if it is lost.
func (o *Ownership) diagnoseNoLeader(ctx context.Context, r *raft.Raft, members []mesh.NodeInfo) error {
	c := o.survey(ctx, members)
	s := o.groupStatus(o.clusterID(), c)
	waits := o.obstacle(s)
	if s.voters > 0 && s.lost() {
		if waits = o.awaitsToRefound(s, c); waits == "" {
			return o.refound(r, s)
		}
	}
	o.setWaitsFor(waits)
	return nil
}

// obstacle returns what keeps this node from knowing a leader of a group.
func (o *Ownership) obstacle(s groupStatus) string {
	switch failure := o.store.guarded.failure.Load(); {
	case s.voters == 0:
		return "a node that knows the voters of its group"
	case s.led:
		return "a connection to the leader"
	case failure != nil:
		return fmt.Sprintf("its disk to take the log in %s (%v)", o.store.dir, failure.err)
	case s.quorate() || len(s.away) == 0:
		return anElection
	case len(s.recovering) > 0:
		return fmt.Sprintf("voters that are away: %s. Voters whose log is lost or a copy have no vote until they have caught up: %s", joinIDs(s.away), joinIDs(s.recovering))
	}
	return "voters that are away: " + joinIDs(s.away)
}

func joinIDs(ids []mesh.NodeID) string { return strings.Join(idStrings(ids), ", ") }

// setWaitsFor records what this node waits for, for Status, and logs it once if the wait is long.
func (o *Ownership) setWaitsFor(what string) {
	o.mu.Lock()
	say := o.waits.note(what, time.Now())
	o.mu.Unlock()
	if say {
		o.log.Warn("this node waits because it has no group with a leader", "for", what)
	}
}

// Stalled returns Status.WaitsFor once the wait is long, so that an ordinary election does not count. It is empty otherwise.
func (o *Ownership) Stalled() string {
	o.mu.Lock()
	long := o.waits.logged
	o.mu.Unlock()
	if !long {
		return ""
	}
	return o.Status().WaitsFor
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

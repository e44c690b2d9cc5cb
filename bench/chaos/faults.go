package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/meridian-sfu/meridian/bench/wan"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/node/api"
)

// Fault is something that goes wrong.
type Fault struct {
	Name, Text string

	anyServer bool                                // it needs nothing of Meridian
	brief     bool                                // its gaps are about as short as stalls of a machine
	prepare   func(context.Context, *trial) error // before the callers join; may be nil
	gather    func(context.Context, *trial) error // after they have; may be nil
	cause     func(context.Context, *trial) error // returns when the call may be whole again
	mend      func(context.Context, *trial) error // after the callers have left; may be nil
	bounds    []bound
	native    []bound // those of a native run; nil if it does not have the fault

	verdicts []verdict.Cause // the right causes of a long gap
	anyNode  bool            // it hits other nodes than the victim
}

// Faults returns all faults. The victim is the node of the callers at home, and owns the room.
func Faults() []Fault {
	lost := []bound{{"helper", helperMedia, 50, 800}, {"helper", helperMedia, 95, 1500}, {"plain SDK", plainMedia, 95, 3000}, {"new owner", newOwner, 100, 3000}}
	moved := []bound{{"audio", movedAudio, 99, 100}, {"video", movedVideo, 99, 300}}
	healed := []bound{{"whole", wholeAgain, 100, 5000}}
	audio := func(most float64) []bound { return []bound{{"audio", plainAudio, 95, most}} }
	failed, link := []verdict.Cause{verdict.FailedNode}, []verdict.Cause{verdict.Link}
	stalled := []verdict.Cause{verdict.FailedNode, verdict.BusyNode}
	return []Fault{
		{Name: "kill", Text: "SIGKILL for the victim", anyServer: true, cause: kill, verdicts: failed, mend: restart, bounds: lost, native: audio(3000)},
		{Name: "vanish", Text: "the victim's machine is gone, and answers nothing", anyServer: true, cause: vanish, verdicts: failed, mend: restart, bounds: lost[1:]},
		{Name: "pause", Text: "SIGSTOP for the victim, and SIGCONT", cause: pause, verdicts: stalled, bounds: lost[1:]},
		{Name: "halves", Text: "two halves of the mesh cannot reach each other; two callers are in each", prepare: placeInHalves, cause: halves, verdicts: link, bounds: healed},
		{Name: "isolate", Text: "the victim reaches its callers, but no node", cause: isolate, verdicts: link, bounds: healed},
		{Name: "one-way", Text: "nothing gets from the victim to another node", cause: oneWay, verdicts: link, bounds: healed},
		{Name: "loss", Text: "the victim's paths to other nodes lose a fifth of the packets", cause: loss, verdicts: link},
		{Name: "quorum", Text: "most voters are killed, and a fifth caller joins", prepare: placeBesideVoters, cause: loseQuorum, verdicts: failed, anyNode: true, bounds: healed},
		{Name: "storm", Text: "all nodes are killed and started, one a second", cause: storm, verdicts: failed, anyNode: true},
		{Name: "full-disk", Text: "the victim's disk is full", cause: fullDisk},
		{Name: "slow-disk", Text: "the victim's disk takes up to two seconds for a write", cause: slowDisk},
		{Name: "clock", Text: "the victim's clock jumps an hour ahead or back, and returns", cause: jumpClock},
		{Name: "drain", Text: "the victim drains", cause: drain, mend: undrain, brief: true, bounds: moved, native: audio(500)},
		{Name: "crowd", Text: "the victim drains with 50 participants, of whom 8 only listen and 40 have no media", gather: gatherCrowd, cause: drainCrowd, mend: dismissCrowd, brief: true, bounds: moved},
		{Name: "upgrade", Text: "each node in turn gets SIGTERM, and starts anew", prepare: downgrade, cause: upgrade, verdicts: failed, anyNode: true, brief: true, bounds: moved, native: audio(500)},
		{
			Name: "address", Text: "the callers at home get another address", anyServer: true, prepare: firstNetwork, cause: readdress, verdicts: []verdict.Cause{verdict.NetworkChange},
			bounds: []bound{{"helper", helperMedia, 95, 1500}, {"plain SDK", plainMedia, 95, 3500}}, native: audio(3500),
		},
		{Name: noFault, Text: "nothing goes wrong: the baseline", cause: func(ctx context.Context, t *trial) error { return wait.Sleep(ctx, 3*t.Hold) }},
	}
}

// NativeFaults returns the names of the faults that a run with Config.Native can have.
func NativeFaults() (names []string) {
	for _, f := range Faults() {
		if f.native != nil {
			names = append(names, f.Name)
		}
	}
	return names
}

func faultNamed(name string) (Fault, bool) {
	all := Faults()
	if i := slices.IndexFunc(all, func(f Fault) bool { return f.Name == name }); i >= 0 {
		return all[i], true
	}
	return Fault{}, false
}

func kill(_ context.Context, t *trial) error { return t.victim.stop(os.Kill) }

func vanish(ctx context.Context, t *trial) error {
	return errors.Join(t.stage.Net.Partition([]string{t.victim.host()}), kill(ctx, t))
}

func restart(_ context.Context, t *trial) error {
	t.stage.Net.Heal()
	return t.victim.start(t.victim.Command)
}

func pause(ctx context.Context, t *trial) error {
	if err := osprocess.Pause(t.victim.program.PID(), true); err != nil {
		return err
	}
	wait.For(ctx, t.Hold)
	return osprocess.Pause(t.victim.program.PID(), false)
}

// cut blocks the paths from some nodes to others for the time of a fault, and with both also the paths back.
func (t *trial) cut(ctx context.Context, from, to []*node, both bool) (err error) {
	for _, a := range from {
		for _, b := range to {
			if err = errors.Join(err, t.stage.Net.Block(a.host(), b.host())); both {
				err = errors.Join(err, t.stage.Net.Block(b.host(), a.host()))
			}
		}
	}
	wait.For(ctx, t.Hold)
	t.stage.Net.Heal()
	return err
}

func placeInHalves(_ context.Context, t *trial) error {
	t.spare, t.others = t.others[:t.Nodes/2-1], t.others[t.Nodes/2-1:]
	return nil
}

func halves(ctx context.Context, t *trial) error {
	return t.cut(ctx, append([]*node{t.victim}, t.spare...), t.others, true)
}

func isolate(ctx context.Context, t *trial) error {
	return t.cut(ctx, []*node{t.victim}, t.others, true)
}

func oneWay(ctx context.Context, t *trial) error {
	return t.cut(ctx, []*node{t.victim}, t.others[:1], false)
}

func loss(ctx context.Context, t *trial) error {
	set := func(share float64) (err error) {
		link := t.meshLink()
		link.Loss = share
		for _, n := range t.others {
			err = errors.Join(err, t.stage.Net.SetPair(t.victim.host(), n.host(), link))
		}
		return err
	}
	err := set(0.2)
	wait.For(ctx, t.Hold)
	return errors.Join(err, set(0))
}

// placeBesideVoters leaves a majority of the voters without callers.
func placeBesideVoters(_ context.Context, t *trial) error {
	s := t.victim.status.Load()
	if s == nil {
		return fmt.Errorf("%s does not answer", t.victim.ID)
	}
	var rest []*node
	for _, n := range t.others {
		if slices.Contains(s.Ownership.Voters, mesh.NodeID(n.ID)) && 2*len(t.spare) <= len(s.Ownership.Voters) {
			t.spare = append(t.spare, n)
		} else {
			rest = append(rest, n)
		}
	}
	if t.others = rest; len(rest) == 0 {
		t.others = []*node{t.victim}
	}
	return nil
}

func loseQuorum(ctx context.Context, t *trial) (err error) {
	for _, n := range t.spare {
		err = errors.Join(err, n.stop(os.Kill))
	}
	wait.For(ctx, t.Hold)
	if problem := t.join(ctx, t.away, late, t.others[0]); problem != nil {
		t.violate(problem)
	} else if _, _, problem := t.awaitWhole(ctx, wholeWithin); problem != nil {
		t.violate(fmt.Errorf("without a quorum: %w", problem))
	}
	for _, n := range t.spare {
		err = errors.Join(err, n.start(n.Command))
	}
	return errors.Join(err, t.awaitMesh(ctx))
}

func storm(ctx context.Context, t *trial) (err error) {
	for _, n := range append([]*node{t.victim}, t.others...) {
		err = errors.Join(err, n.stop(os.Kill), n.start(n.Command))
		wait.For(ctx, time.Second)
	}
	return err
}

func drain(ctx context.Context, t *trial) error { return t.drain(ctx, "") }

func (t *trial) drain(ctx context.Context, query string) error {
	var s api.DrainStatus
	if err := t.victim.request(ctx, http.MethodPost, "/v1/drain"+query, t.Secret, "", &s); err != nil {
		return err
	}
	return until(ctx, 2*time.Minute, func() error {
		if err := t.victim.request(ctx, http.MethodGet, "/v1/drain", t.Secret, "", &s); err != nil || s.Participants == 0 {
			return err
		}
		return fmt.Errorf("%s has %d participants", t.victim.ID, s.Participants)
	})
}

func undrain(ctx context.Context, t *trial) error {
	return t.victim.request(ctx, http.MethodDelete, "/v1/drain", t.Secret, "", nil)
}

func downgrade(ctx context.Context, t *trial) error {
	if len(t.victim.Former) == 0 {
		return nil
	}
	return t.roll(ctx, func(n *node) []string { return n.Former })
}

func upgrade(ctx context.Context, t *trial) error {
	return t.roll(ctx, func(n *node) []string { return n.Command })
}

// roll replaces one node after the other, each when the mesh is whole again.
func (t *trial) roll(ctx context.Context, command func(*node) []string) error {
	for _, n := range append([]*node{t.victim}, t.others...) {
		if err := errors.Join(n.stop(syscall.SIGTERM), n.start(command(n)), t.awaitMesh(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// behindNAT gives the host at home a new private address, which is translated to its public one, as in Wi-Fi and mobile networks. Without a NAT
// a browser prefers its former path for seconds, whose candidate has a higher priority than one that it did not know of.
func behindNAT(ctx context.Context, t *trial) error {
	home := t.stage.Net.Host(homeHost)
	public := home.Addr()
	script := fmt.Sprintf(`ip addr flush dev %[1]s to 192.168.0.0/16; ip addr add 192.168.%[2]d.2/32 dev %[1]s && ip route replace default dev %[1]s src 192.168.%[2]d.2 &&
nft 'flush ruleset; table ip nat { chain out { type nat hook postrouting priority 100; oifname %[1]s snat to %[3]s random; }; }'`, wan.Device, public.As4()[2], public)
	if t.Native { // Unlike Chromium it also offers the public address, where a node's check would open a path without translation.
		script += fmt.Sprintf(` && nft 'table ip nat { chain in { type filter hook input priority 0; iifname %s ct state new drop; }; }'`, wan.Device)
	}
	if out, err := home.Command(ctx, "sh", "-c", script).CombinedOutput(); err != nil {
		return fmt.Errorf("a NAT needs the nft command: %w: %s", err, out)
	}
	return nil
}

func firstNetwork(ctx context.Context, t *trial) error {
	if t.translated {
		return nil
	}
	t.translated = true
	defer wait.For(ctx, 3*time.Second) // the browser notices the change late, and then ends its requests
	return behindNAT(ctx, t)
}

func readdress(ctx context.Context, t *trial) error {
	a := t.stage.Net.Host(homeHost).Addr().As4()
	a[2]++
	if err := t.stage.Net.Readdress(homeHost, netip.AddrFrom4(a)); err != nil {
		return err
	}
	if err := behindNAT(ctx, t); err != nil || !t.Native {
		return err
	}
	return abortSockets(ctx, t)
}

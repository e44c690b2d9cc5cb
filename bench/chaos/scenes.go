package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/internal/session/verdict"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// A starved node runs for starvedRun, and is then stopped for starvedStop, as under a quota of processor time that is far too small.
const (
	starvedRun  = 20 * time.Millisecond
	starvedStop = 280 * time.Millisecond
)

// Scene is a part of the call of RunVerdicts.
type Scene struct {
	Name, Text string

	// play returns when the fault is over, with the cause and the culprit that its verdict must name.
	play   func(context.Context, *meeting) (verdict.Verdict, error)
	sudden bool // The fault is a moment, and its stretch lasts until everybody hears everybody again.
}

// Scenes returns all scenes in the order in which they are played. The killed node does not return, so that scene is the last.
func Scenes() []Scene {
	return []Scene{
		{Name: "clean", Text: "nothing goes wrong", play: stayClean},
		{Name: "upload", Text: "Bob's upload loses 12 % of its packets", play: spoilUpload},
		{Name: "download", Text: "Carol's download loses 12 % of its packets", play: spoilDownload},
		{Name: "link", Text: "all paths between the two regions lose 30 % of their packets, in bursts", play: spoilLink},
		{Name: "starve", Text: "Bob's node runs for only 20 ms of every 300", play: starveNode},
		{Name: "address", Text: "Alice gets another address", play: changeNetwork, sudden: true},
		{Name: "kill", Text: "SIGKILL for Carol's node", play: killNode, sudden: true},
	}
}

func stayClean(ctx context.Context, m *meeting) (verdict.Verdict, error) {
	wait.For(ctx, m.clean)
	return verdict.Verdict{}, nil
}

func spoilUpload(ctx context.Context, m *meeting) (verdict.Verdict, error) {
	p := m.people[bob]
	return verdict.Verdict{Cause: verdict.Upload, Identity: p.name}, m.lose(ctx, testnet.Link{Delay: accessDelay, Loss: 0.12}, [2]string{p.host, p.node.host()})
}

func spoilDownload(ctx context.Context, m *meeting) (verdict.Verdict, error) {
	p := m.people[carol]
	return verdict.Verdict{Cause: verdict.Download, Identity: p.name}, m.lose(ctx, testnet.Link{Delay: accessDelay, Loss: 0.12}, [2]string{p.node.host(), p.host})
}

// spoilLink leaves the cascade no detour.
func spoilLink(ctx context.Context, m *meeting) (verdict.Verdict, error) {
	far, link := m.people[bob].node, m.meshLink()
	link.Loss, link.Burst = 0.3, 4
	var paths [][2]string
	for _, n := range m.except(far) {
		paths = append(paths, [2]string{n.host(), far.host()}, [2]string{far.host(), n.host()})
	}
	return verdict.Verdict{Cause: verdict.Link, Regions: []mesh.Region{m.people[alice].node.Region, far.Region}}, m.lose(ctx, link, paths...)
}

// lose gives paths, each from one host to another, a lossy link for the time of a fault. Afterwards they keep only its delay.
func (m *meeting) lose(ctx context.Context, lossy testnet.Link, paths ...[2]string) error {
	set := func(link testnet.Link) (err error) {
		for _, path := range paths {
			err = errors.Join(err, m.stage.Net.Set(path[0], path[1], link))
		}
		return err
	}
	err := set(lossy)
	wait.For(ctx, m.Hold)
	return errors.Join(err, set(testnet.Link{Delay: lossy.Delay}))
}

func starveNode(ctx context.Context, m *meeting) (_ verdict.Verdict, err error) {
	n := m.people[bob].node
	for end := time.Now().Add(m.Hold); err == nil && time.Now().Before(end) && wait.For(ctx, starvedRun); {
		err = osprocess.Pause(n.program.PID(), true)
		wait.For(ctx, starvedStop)
		err = errors.Join(err, osprocess.Pause(n.program.PID(), false))
	}
	return verdict.Verdict{Cause: verdict.BusyNode, Node: mesh.NodeID(n.ID)}, err
}

func changeNetwork(ctx context.Context, m *meeting) (verdict.Verdict, error) {
	return verdict.Verdict{Cause: verdict.NetworkChange, Identity: m.people[alice].name}, readdress(ctx, &trial{run: m.run})
}

func killNode(ctx context.Context, m *meeting) (verdict.Verdict, error) {
	n := m.people[carol].node
	return verdict.Verdict{Cause: verdict.FailedNode, Node: mesh.NodeID(n.ID)}, kill(ctx, &trial{victim: n})
}

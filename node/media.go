package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/cascade"
	"github.com/meridian-sfu/meridian/cascade/upstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/node/directory"
	"github.com/meridian-sfu/meridian/node/localroom"
	"github.com/meridian-sfu/meridian/node/reachability"
	"github.com/meridian-sfu/meridian/node/sfm"
)

func (n *Node) buildMedia(reg prometheus.Registerer) (err error) {
	n.rooms = localroom.New(localroom.Config{
		Node: n.cfg.ID, Region: n.cfg.Region, Speakers: n.cfg.Rooms.Speakers, RemoteUnmute: n.cfg.Rooms.RemoteUnmute,
		Tracks: n.cfg.Limits.Tracks, Subscriptions: n.cfg.Limits.Subscriptions, DataRate: n.cfg.Limits.DataKB * 1000,
	}, n.log, reg)
	cc := cascade.DefaultConfig()
	cc.Lanes, cc.Linger = n.cfg.Mesh.Lanes, n.cfg.Mesh.Linger
	if n.upstreams, err = upstream.New(n.upstreamDeps(), n.log); err != nil {
		return err
	}
	n.cascade, err = cascade.New(cc, cascade.Deps{
		Net: cascade.Over(n.mesh), Resolve: n.gossip.Resolve, Local: n.mediaFor, Relay: n.upstreams.Relay,
	}, n.log, reg)
	if err != nil {
		return err
	}
	n.upstreams.Use(n.cascade)
	n.cascade.WatchLinks(func(mesh.NodeID, bool) { n.cluster.Refresh() })
	dc := directory.DefaultConfig()
	dc.EmptyTimeout, dc.DepartureTimeout, dc.Seats = n.cfg.Rooms.EmptyTimeout, n.cfg.Rooms.DepartureTimeout, n.cfg.Rooms.MaxParticipants
	dc.MinPlayoutDelay, dc.MaxPlayoutDelay, dc.SyncStreams = n.cfg.Rooms.MinPlayoutDelay, n.cfg.Rooms.MaxPlayoutDelay, n.cfg.Rooms.SyncStreams
	n.directory, err = directory.New(dc, directory.Deps{
		Cluster: n.cluster, Owners: owners{n.ownership, n.cfg.ID}, Handler: n.rooms, RTT: n.gossip.RTT, Trace: n.trace, Observe: n.observers.Observe, Opened: n.holdRoom,
	}, n.log, reg)
	if err != nil {
		return err
	}
	n.onDelete("rooms", n.endRoomsOf)
	n.buildSurvey()
	reg.MustRegister(newOriginMetrics(n.clientOrigins))
	n.checker = reachability.NewChecker(n.cluster, n.log)
	n.checker.Dial = n.cfg.dialer()
	sc := n.cfg.sfm()
	sc.CodecsOf = n.codecsOf
	sc.Awaits, sc.Public, sc.HideOwn = n.checker.Awaits, n.offeredPublic, n.cfg.onlySTUN()
	if err = n.cfg.emulateMedia(&sc); err != nil {
		return err
	}
	if n.sfm, err = sfm.New(sc, n.log, reg); err != nil {
		return err
	}
	if err = n.buildTURN(reg); err != nil {
		return err
	}
	n.buildHealth()
	n.rooms.Use(localroom.Deps{
		Directory: n.directory, Upstreams: n.upstreams, Media: n.sfm, KeepLink: n.cascade.Keep, Keys: n.apiKeys, ICEServers: n.iceServers, Left: n.turn.Revoke,
		Seated: n.holdParticipant, Expels: n.expels, Silences: n.silences, Measured: n.rateCall, Outcome: n.health.Outcome, Learn: n.learn, Cluster: n.cluster, Steady: n.cascade.Steady,
		Way: n.way, CPUTime: n.cpuTimeEach, Timeline: n.openTimeline, Noted: n.noteInCall, Suspended: n.suspended, Replaced: n.replaced,
	})
	return nil
}

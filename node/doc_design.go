// Package node in detail: the cycles among its parts, and known limits.
//
// # Cycles
//
// A constructor gets only parts that are complete. Where two parts need each other, the lower one is built without the
// upper one, and gets it by one call before Run. These are all such calls:
//
//	cluster.UseQuorum    Raft asks the cluster who is alive; the cluster reports Raft's quorum
//	cluster.UseLinks     the cascade carries rooms, which need the cluster; its probes tell the cluster of failures
//	upstream.Use         the router opens flows of the cascade, which asks it for those that it relays
//	publicaddr.Use       gossip starts with the stored address; other nodes observe and test the present one
//	quota.Use            rooms and recordings take places; the quota measures them
//	db.UseErasures       calls are stored in the database, which drops the timelines of the users they have erased
//	revocation.OnChange  calls revoke tokens; a revocation ends sessions and calls
//	recording.Use        calls erase users from recordings; a recorder tells its call that it has come
//	drain.Handoff.Use    admission hands clients off; those of other nodes go to signalling and WHIP
//	connectRooms         nearly everything acts on rooms; the rooms ask about participants, and report events
//	connectPurges        services watch the projects; the registry purges their data
//
// Two cycles end at a small value that is built first: drain.State and load.Meter.
//
// # Known limits
//
//   - After the connection to a node is lost, the streams of the directory and of Raft to it stay open until the idle
//     timeout (10 s).
//   - No test forces a room to end at the same time as its ownership entry. TestModerationFromAnotherNode does so by
//     chance, under load.
package node

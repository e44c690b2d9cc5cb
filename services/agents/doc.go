// Package agents gives rooms their agents: programs of the application that join calls, for example to talk with people. They are written with
// LiveKit's Agents framework. Their workers connect to any node by WebSocket, and the owner of a room decides which agents it gets.
//
//	worker ──/agent──▶ node B ── Supply: its workers, when they change ──▶ every node
//	                     ▲ │
//	               Offer │ │ News: the worker is gone
//	                     │ ▼
//	    dispatches ──▶ owner of the room (plan) ◀── who joins, publishes and leaves
//
// A worker gets only the jobs of the project whose API key it has shown.
//
// A job is waiting for a worker, offered, taken until the agent joins, present while it is in the room, and ended. If an agent does not join, its
// connection is lost or its worker dies, another worker gets the job, unless the agent is still in the room. The dispatches and the jobs are in
// the room's record, from where a new owner continues.
//
// # Entry points
//
// [New], [Agents.Run]; [Agents.ServeHTTP] for workers; [Agents.Changed] and [Agents.Left] for the events of rooms that this node owns;
// [Agents.Dispatch], [Agents.Withdraw] and [Agents.Dispatches] for the server API. [Deps] holds the functions of the node. The types plan, supply
// and record are pure: they decide, and are told the time.
//
// # Goroutines
//
//   - Run: steps the plans of rooms that changed, and announces the workers of this node.
//   - serve, one per worker, in the HTTP server's goroutine: reads its messages; a second one sends pings.
//   - one per offer, and per message to another node, at most maxCalls at a time. A project besides the default one gets half of them at most.
//
// # Units and limits
//
// A node has at most maxWorkers workers, maxPerAddress of them from one address. A worker sends at most messageRate messages a second, each of at
// most maxMessageBytes. A worker whose agent does not join, or that does not answer an offer, is the last to be asked for that job. After
// three such jobs in a row it is the last for all jobs: for a minute, then for two, up to an hour.
//
// # References
//
// livekit_agent.proto and livekit_agent_dispatch.proto of github.com/livekit/protocol; pkg/agent/worker.go of LiveKit's server.
package agents

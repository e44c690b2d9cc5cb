package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// missedFor is how long a backup counts as incomplete without a node that has left. After that, the node is only named. So it is from the start
// in a mesh with recording.storage, where nodes may come and go with the load.
const missedFor = 24 * time.Hour

// patience is how long a backup waits for a leader, and for each member that is silent.
const patience = 15 * time.Second

var limits = cluster.Limits{RequestBytes: 4 << 20, AnswerBytes: bufferBytes, Parallel: 4, WindowBytes: 1 << 20}

// Deps holds the functions of the node.
type Deps struct {
	Cluster  *cluster.Cluster
	Database *db.DB
	// UnstoredCalls counts the ended calls of the mesh that wait for the database.
	UnstoredCalls func() int
	// Absent returns the former members that are neither ephemeral nor revoked, with the time when each was last seen.
	Absent func() map[mesh.NodeID]time.Time
	// Mesh returns the ID of the ownership group, or "" while that has no leader or this node has not caught up.
	Mesh func() string
	// CA returns the fingerprint of the mesh's CA.
	CA func() string
	// EndOperatorTokens makes the mesh refuse the access tokens of operators from before a time.
	EndOperatorTokens func(ctx context.Context, before time.Time) error
	// Founded returns when a group began with no rooms. That is the zero time for one that continues another.
	Founded func(mesh string) time.Time
	// Record returns the data of a record in Raft, and UpdateRecord changes it atomically.
	Record       func(key string) string
	UpdateRecord func(ctx context.Context, key string, change func(string) (string, error)) error
	// Rooms returns the open rooms of the mesh, and the names of those among them whose owner has not answered.
	Rooms func(context.Context) ([]mesh.Room, map[mesh.RoomName]bool, error)
	// Reopen creates a room, unless one of its name is open, or its project is gone.
	Reopen func(context.Context, mesh.Room) error
}

// Service makes backups of a mesh, and gives other nodes this node's part of theirs. It is safe for concurrent use.
type Service struct {
	node Node
	deps Deps
	log  *slog.Logger

	part, stored *cluster.StreamMethod[request, []byte]
	listed       *cluster.Method[struct{}, []Stored]
	onNodes      *Repository // in the data directory, or nil; set by NewScheduler
}

// extent says what a backup leaves out.
type extent struct {
	WithoutRecordings bool `json:",omitempty"` // their files
	Lean              bool `json:",omitempty"` // what a backup on the nodes must not have
}

// request asks a node for an archive with one section.
type request struct {
	extent
	Section section    // inCalls, inStorage, or inData with inRecordings
	Others  []NodeInfo `json:",omitempty"` // that have the same location of their storage
	Running []string   `json:",omitempty"` // recordings of the whole mesh
	Name    string     `json:",omitempty"` // of a stored backup, in place of all else
}

// New returns a Service, which answers other nodes as soon as the network runs.
func New(n Node, deps Deps, log *slog.Logger) *Service {
	s := &Service{node: n, deps: deps, log: log}
	service := deps.Cluster.Service("backup", limits)
	s.part = cluster.NewStreamMethod(service, "part", s.serve)
	s.stored = cluster.NewStreamMethod(service, "stored", s.serveStored)
	s.listed = cluster.NewMethod(service, "listed", patience, s.serveListed)
	return s
}

// Write writes an archive of the whole mesh. A part that cannot be begun is named in the manifest. One that breaks off is an error.
func (s *Service) Write(ctx context.Context, to io.Writer, withoutRecordings bool) error {
	return s.write(ctx, to, extent{WithoutRecordings: withoutRecordings})
}

func (s *Service) write(ctx context.Context, to io.Writer, x extent) error {
	w, err := newWriter(to, newHeader(s.node.Release))
	if err != nil {
		return err
	}
	await(ctx, func() bool { return s.deps.Mesh() != "" })
	m := &Manifest{Mesh: s.deps.Mesh(), By: s.node.ID, Zone: s.node.Zone, CA: s.deps.CA()}
	gather := func(what string, node mesh.NodeID, q *request) error {
		return w.try(m, what, func() error { return s.gather(ctx, w, m, node, q) })
	}
	host, unstored := s.deps.Database.Host(), s.deps.UnstoredCalls()
	if s.deps.Database.IsPostgres() {
		host = s.node.ID
	}
	switch {
	case x.Lean && s.deps.Database.IsPostgres():
		m.leaveOut("the rows in PostgreSQL", leanReason)
	case host != "":
		err = gather("the calls database", host, &request{Section: inCalls, extent: x})
	default:
		s.node.noteUnplaced(m)
	}
	if unstored > 0 {
		m.leaveOut(fmt.Sprintf("%d calls that have ended", unstored), "the database had not got them yet")
	}
	if err == nil {
		err = w.try(m, "the rooms", func() error { return s.writeRooms(ctx, w, m, x) })
	}
	for _, node := range s.deps.Cluster.MemberIDs() {
		if err == nil {
			err = gather("node "+string(node), node, &request{Section: inData, extent: x})
		}
	}
	s.noteAbsent(m)
	var running []string
	var unread []NodeInfo
	for _, n := range m.Nodes {
		if running = append(running, n.Running...); n.Storage != "" && !x.WithoutRecordings {
			unread = append(unread, NodeInfo{ID: n.ID, Storage: n.Storage, Sample: n.Sample})
		}
	}
	for len(unread) > 0 && err == nil {
		first := unread[max(0, slices.IndexFunc(unread, func(n NodeInfo) bool { return n.ID == s.node.ID }))]
		q := &request{Section: inStorage, Running: running}
		q.Others = slices.DeleteFunc(slices.Clone(unread), func(n NodeInfo) bool { return n.ID == first.ID || n.Storage != first.Storage })
		read := len(m.Storages)
		err = gather("the recordings in "+first.Storage, first.ID, q)
		unread = slices.DeleteFunc(unread, func(n NodeInfo) bool {
			return n.ID == first.ID || n.Storage == first.Storage && (len(m.Storages) == read || slices.Contains(m.Storages[read].Nodes, n.ID))
		})
	}
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	m.noteExtent(x)
	return w.finish(m)
}

// await returns when a condition holds, or after patience.
func await(ctx context.Context, holds func() bool) {
	for end := time.Now().Add(patience); !holds() && time.Now().Before(end); {
		if !wait.For(ctx, time.Second/10) {
			return
		}
	}
}

// try writes a part. If that fails before its first entry, the archive goes on without it.
func (w *writer) try(m *Manifest, what string, write func() error) error {
	before := w.entries
	err := write()
	if err != nil && w.entries > before {
		return fmt.Errorf("%s: %w", what, err)
	} else if err != nil {
		m.fail(what, err)
	}
	return nil
}

func (m *Manifest) isLean() bool {
	return slices.ContainsFunc(m.LeftOut, func(o Omission) bool { return o.Why == leanReason })
}

func (m *Manifest) noteExtent(x extent) {
	if x.Lean {
		m.leaveOut("the files of recordings, timelines, queued webhooks, and the content of pinned rooms", leanReason)
	} else if x.WithoutRecordings {
		m.leaveOut("the files of all recordings", "--without-recordings was given")
	}
}

func (s *Service) noteAbsent(m *Manifest) {
	absent := s.deps.Absent()
	for _, id := range slices.Sorted(maps.Keys(absent)) {
		what := "node " + string(id)
		if m.node(id) == nil && !slices.ContainsFunc(m.LeftOut, func(o Omission) bool { return o.What == what }) {
			m.LeftOut = append(m.LeftOut, Omission{
				what, "it left the mesh after " + absent[id].UTC().Format(time.DateTime) + " UTC: start it, or revoke it if it is gone for good",
				time.Since(absent[id]) < missedFor && !s.node.shares(),
			})
		}
	}
}

// gather adds the part of a node to an archive.
func (s *Service) gather(ctx context.Context, w *writer, m *Manifest, node mesh.NodeID, q *request) error {
	await(ctx, func() bool { return s.deps.Cluster.Alive(node) || !slices.Contains(s.deps.Cluster.MemberIDs(), node) })
	switch {
	case node == s.node.ID:
		return s.writePart(ctx, w, m, q)
	case !s.deps.Cluster.Alive(node):
		return fmt.Errorf("node %s does not answer", node)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := s.part.Open(ctx, node)
	if err != nil {
		return err
	}
	_ = stream.Send(q) // Receive returns the reason of a failure.
	r, err := newReader(&streamReader{stream: stream})
	if err != nil {
		return err
	}
	part, err := w.merge(r, func(e entry) bool {
		return (e.node == node || e.section == inCalls) && (e.section == q.Section || q.Section == inData && e.section == inRecordings)
	})
	if err != nil {
		return err
	}
	if q.Section == inCalls {
		m.Database = part.Database
	}
	m.Nodes, m.Storages, m.LeftOut = append(m.Nodes, part.Nodes...), append(m.Storages, part.Storages...), append(m.LeftOut, part.LeftOut...)
	return nil
}

func (s *Service) writePart(ctx context.Context, w *writer, m *Manifest, q *request) error {
	switch q.Section {
	case inCalls:
		dump := func(out io.Writer) (sqldb.Summary, error) { return s.deps.Database.Dump(ctx, out) }
		if q.Lean {
			dump = dumpLean(dump)
		}
		return s.node.writeDatabase(w, m, dump)
	case inData:
		return s.node.writeData(ctx, w, m, q.extent)
	case inStorage:
		return s.node.writeStorage(ctx, w, m, q.Others, q.Running)
	}
	return errors.ErrUnsupported
}

func (s *Service) serve(ctx context.Context, peer mesh.NodeID, stream *cluster.Stream[[]byte, request]) error {
	q, err := stream.Receive()
	if err != nil {
		return err
	}
	s.log.Info("part of a backup asked for", "node", string(peer), "part", string(q.Section))
	w, err := newWriter(streamWriter{stream}, newHeader(s.node.Release))
	if err != nil {
		return err
	}
	m := new(Manifest)
	if err := s.writePart(ctx, w, m, q); err != nil {
		return err
	}
	return w.finish(m)
}

type streamWriter struct {
	stream *cluster.Stream[[]byte, request]
}

func (w streamWriter) Write(p []byte) (n int, _ error) {
	for chunk := range slices.Chunk(p, bufferBytes/4) {
		if err := w.stream.Send(new(bytes.Clone(chunk))); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}

type streamReader struct {
	stream *cluster.Stream[request, []byte]
	rest   []byte
}

func (r *streamReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		chunk, err := r.stream.Receive()
		if err != nil {
			return 0, err
		}
		r.rest = *chunk
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

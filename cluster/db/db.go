package db

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/logonce"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	// Timeout limits an ordinary request.
	Timeout = 10 * time.Second
	// OpenTimeout limits any request, and the opening of the database with its migrations.
	OpenTimeout = time.Minute

	databaseFile     = "calls.db"
	maintainInterval = time.Second
	pollInterval     = 50 * time.Millisecond // for a change in Raft
)

// Config says where the database is. All but Dir must be the same on all nodes.
type Config struct {
	Postgres string      // a URL; empty for SQLite
	Node     mesh.NodeID // host of the SQLite file; empty if the mesh chooses one
	Dir      string      // for the SQLite file and the placement; created when needed
}

func (c *Config) engine() sqldb.Config {
	return sqldb.Config{Postgres: c.Postgres, File: filepath.Join(c.Dir, databaseFile)}
}

// Deps has what the database needs of its node. Only Dial may block.
type Deps struct {
	Cluster     *cluster.Cluster
	Raft        Raft
	Joined      func() bool          // whether the node has been part of its mesh since it started
	ClockBehind func() time.Duration // see cluster.Clock; may be nil

	// ErasedAt returns when a user was last erased, or the zero time. Earlier sessions are not stored. May be nil.
	ErasedAt func(p mesh.Project, user string) time.Time

	Dial func(ctx context.Context, network, address string) (net.Conn, error) // to PostgreSQL; nil for the system's network
}

// DB is one node's access to the mesh's database. It is safe for concurrent use.
type DB struct {
	cfg     Config
	deps    Deps
	log     *slog.Logger
	cluster *cluster.Cluster
	self    mesh.NodeID
	raft    Raft
	clock   cluster.Clock
	bulk    *Router[bulkRequest, bulkResponse]

	ctx      context.Context //nolint:containedctx // of opening files; ends with Run
	stop     func()
	placed   chan struct{} // wakes Run when the mesh has got a database
	reopened chan struct{}
	probed   atomic.Uint64 // the host's incarnation at the latest probe

	interimFile *interimFile
	claiming    wait.Mutex // of the interim file

	written       atomic.Uint64 // writes to this node's SQLite file
	checkpointing wait.Mutex
	checkpointed  uint64 // guarded by checkpointing; the writes that the checkpoint in Raft covers

	saved Placement // the copy on disk; owned by Run

	mu          sync.Mutex
	known       Placement     // guarded by mu
	view        *RaftView     // guarded by mu; known includes its placement
	interimSeen time.Time     // guarded by mu; when this node last knew the interim host to be there
	engine      sqldb.Engine  // guarded by mu; nil until it is open
	stamp       sqldb.Stamp   // guarded by mu; of engine
	opening     chan struct{} // guarded by mu; closed when the attempt in progress has ended
	openErr     error         // guarded by mu
}

// New adds the database's service to the cluster. It writes nothing to the disk, and does not open the database.
func New(cfg Config, deps Deps, log *slog.Logger) *DB {
	p := readPlacement(cfg.Dir)
	d := &DB{
		cfg: cfg, deps: deps, log: log, cluster: deps.Cluster, self: deps.Cluster.Self(), raft: deps.Raft, clock: cluster.Clock{Measure: deps.ClockBehind},
		placed: make(chan struct{}, 1), reopened: make(chan struct{}, 1), claiming: wait.NewMutex(), checkpointing: wait.NewMutex(),
		known: p, saved: p, interimSeen: time.Now(),
	}
	d.ctx, d.stop = context.WithCancel(context.Background())
	d.interimFile = newInterimFile(d)
	d.bulk = NewRouter(d, bulkService, d.serveBulk)
	return d
}

// Run keeps the placement on disk and in Raft up to date until ctx ends. Then it closes the database, so its users stop first. It returns nil.
func (d *DB) Run(ctx context.Context) error {
	defer d.close()
	defer d.stop()
	var logged logonce.Problems
	for running := true; running; {
		d.reviewInterim()
		running = wait.ForWake(ctx, maintainInterval, d.placed)
		if err := d.savePlacement(); err != nil && logged.IsNew(hostFile) {
			d.log.Warn("placement of the calls database not saved", "err", err)
		}
		if running && d.cluster.Quorum() { // What fails is repeated in the next round.
			_ = d.place(ctx, func(*Placement) {})
			_ = d.Checkpoint(ctx)
		}
	}
	return nil
}

// IsPostgres reports whether the engine is PostgreSQL, which every node opens for itself.
func (d *DB) IsPostgres() bool { return d.cfg.Postgres != "" }

// Raft returns the records, for users that keep their own beside the placement.
func (d *DB) Raft() Raft { return d.raft }

func (d *DB) now() time.Time {
	d.clock.Correct()
	return d.clock.Now()
}

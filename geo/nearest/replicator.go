package nearest

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/cluster"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	shareInterval = time.Second
	shareFigures  = 8192 // limits the figures that a node passes on at once
	saveInterval  = 5 * time.Minute
	askTimeout    = 5 * time.Second
	catchUpMargin = time.Hour // A node that starts asks for the figures since this long before its latest one.
	catchUpRetry  = 10 * time.Second
	maxSenders    = 1024
)

var errOff = errors.New("geo.learn is off at this node")

// Replicator shares a table with the other nodes, and keeps it in a file.
//
// A node passes what is news to it on to two others: the next one by name, and the one that is the square root of their number ahead. So its work does
// not grow with the mesh, and a figure reaches 300 nodes in 35 steps at most. A figure that gets lost is replaced by that of the path's next call.
type Replicator struct {
	table   *Table
	file    string
	cluster *cluster.Cluster
	log     *slog.Logger
	senders *ratelimit.Keyed[mesh.NodeID]
	tell    *cluster.Method[[]byte, []byte]
	ask     *cluster.Method[shardRequest, shardAnswer]

	saved uint64 // number of the table's changes that the file has; owned by Run
}

type shardRequest struct {
	Shard int    `json:"shard"`
	Since uint32 `json:"since"`
}

type shardAnswer struct {
	Records []byte `json:"records"`
	Next    int    `json:"next"` // first shard that Records lacks
}

// NewReplicator returns the replicator of a table. If that is nil, the node takes no figures from others, and its file is deleted.
func NewReplicator(t *Table, file string, c *cluster.Cluster, log *slog.Logger) *Replicator {
	rp := &Replicator{
		table: t, file: file, cluster: c, log: log,
		senders: ratelimit.NewKeyed[mesh.NodeID](ratelimit.PerSecond(2*shareFigures, 2*time.Second), maxSenders),
	}
	s := c.Service("networks", cluster.Limits{RequestBytes: shareFigures * recordBytes, AnswerBytes: 1 << 20, Parallel: 4})
	rp.tell = cluster.NewMethod(s, "tell", askTimeout, rp.hear)
	rp.ask = cluster.NewMethod(s, "ask", askTimeout, rp.answer)
	return rp
}

// Run keeps the table until ctx ends, and then saves it. It returns nil: without its file or the other nodes, a node learns anew.
func (rp *Replicator) Run(ctx context.Context) error {
	if rp.table == nil {
		if err := os.Remove(rp.file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			rp.log.Warn("geo.learn is off, but the learned round trips cannot be deleted: delete the file", "err", err)
		}
		<-ctx.Done()
		return nil
	}
	latest := rp.load()
	defer rp.save()
	missed := &shardRequest{Since: latest - min(latest, uint32(catchUpMargin/time.Second))}
	savedAt, source := time.Now(), 0
	var failedAt time.Time
	for wait.For(ctx, shareInterval) {
		peers := rp.peers()
		if len(peers) == 0 {
			rp.table.takeNews(maxNews) // A node that comes later asks for them.
		} else if news := rp.table.takeNews(shareFigures); len(news) > 0 {
			rp.tell.CallAll(ctx, peers, &news)
		}
		if missed != nil && len(peers) > 0 && time.Since(failedAt) > catchUpRetry {
			done, err := rp.catchUp(ctx, peers[source%len(peers)], missed)
			if err != nil {
				rp.log.Debug("learned round trips not fetched from another node", "err", err)
				missed.Shard, source, failedAt = 0, source+1, time.Now() // Each node has shards of its own.
			} else if done {
				missed = nil
			}
		}
		if time.Since(savedAt) >= saveInterval {
			rp.table.sweep(unix(time.Now()))
			rp.save()
			savedAt = time.Now()
		}
	}
	return nil
}

// peers returns the nodes to which this one passes figures on.
func (rp *Replicator) peers() []mesh.NodeID {
	ring := rp.cluster.Live()
	if len(ring) < 2 {
		return nil
	}
	self, far := slices.Index(ring, rp.cluster.Self()), min(int(math.Ceil(math.Sqrt(float64(len(ring))))), len(ring)-1)
	return slices.Compact([]mesh.NodeID{ring[(self+1)%len(ring)], ring[(self+far)%len(ring)]})
}

func (rp *Replicator) hear(_ context.Context, peer mesh.NodeID, news *[]byte) (*[]byte, error) {
	now := time.Now()
	switch {
	case rp.table == nil:
		return nil, errOff
	case !rp.senders.Allow(peer, len(*news)/recordBytes, now):
		return nil, cluster.ErrLimit
	}
	for network, f := range records(*news) {
		if rp.table.merge(network, f, unix(now)) {
			rp.table.announce(path{network, f.region}, f)
		}
	}
	return nil, nil
}

// catchUp fetches the next part of what this node has missed, so that its own news do not wait for the whole.
func (rp *Replicator) catchUp(ctx context.Context, peer mesh.NodeID, missed *shardRequest) (done bool, err error) {
	for start := time.Now(); time.Since(start) < shareInterval && !done; {
		a, err := rp.ask.Call(ctx, peer, missed)
		if err != nil {
			return false, err
		}
		now := unix(time.Now())
		for network, f := range records(a.Records) {
			rp.table.merge(network, f, now)
		}
		missed.Shard = max(a.Next, missed.Shard+1)
		done = missed.Shard >= shards
	}
	return done, nil
}

// answer returns the figures of as many shards as are sure to fit.
func (rp *Replicator) answer(_ context.Context, _ mesh.NodeID, q *shardRequest) (*shardAnswer, error) {
	if rp.table == nil {
		return nil, errOff
	}
	a := &shardAnswer{Next: max(q.Shard, 0)}
	for ; a.Next < shards && len(a.Records) < 256<<10; a.Next++ {
		a.Records = rp.table.appendShard(a.Records, a.Next, q.Since)
	}
	return a, nil
}

// load reads the file, and returns the time of its latest call.
func (rp *Replicator) load() (latest uint32) {
	file, err := os.ReadFile(rp.file)
	if errors.Is(err, fs.ErrNotExist) {
		return 0
	}
	if err == nil {
		latest, err = rp.table.decode(file, unix(time.Now()))
	}
	if err != nil {
		rp.log.Warn("the learned round trips cannot be read: the node gets them from the others, or learns anew", "file", rp.file, "err", err)
	}
	rp.saved = math.MaxUint64 // The file may have figures that are forgotten by now.
	return latest
}

func (rp *Replicator) save() {
	changes := rp.table.changes.Load()
	if changes == rp.saved {
		return
	}
	if err := disk.Replace(rp.file, rp.table.encode(), 0o600); err != nil {
		rp.log.Warn("the learned round trips cannot be saved: check the disk of data_dir", "err", err)
		return
	}
	rp.saved = changes
}

package limits

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/ratelimit"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	// maxWait is how long a join may be delayed. Clients wait longer than that for an answer.
	maxWait = 4 * time.Second
	// burst is for how long a limit may be saved up.
	burst = 10 * time.Second
	// turnBurst is the same for the node itself: people who join a call together do not wait for each other.
	turnBurst = 500 * time.Millisecond
	// maxTracked bounds the remembered addresses, rooms, keys and participants, each.
	maxTracked = 100_000
)

// Who is joining.
type Who struct {
	Address  netip.Addr
	Key      string // the API key of the access token
	Room     mesh.RoomName
	Identity mesh.Identity
	Running  bool // belongs to a running call, and does not wait behind newcomers for the node's turn
}

// ExceededError is the refusal of a join. Its text is for the client.
type ExceededError struct {
	Limit string // key in the configuration file
	Rate  int
	Of    string // "for one room"
}

func (e *ExceededError) Error() string {
	return fmt.Sprintf("too many joins%s: this node allows %d a second (limits.%s). Try again in a moment", e.Of, e.Rate, e.Limit)
}

// Joins limits the joins at a node. It is safe for concurrent use.
type Joins struct {
	delayed prometheus.Counter
	refused *prometheus.CounterVec

	mu     sync.Mutex // held while a join is counted, because a refused one counts for no limit
	kinds  []kind     // guarded by mu; the node's own comes first, then the others from the narrowest
	shares *shares    // guarded by mu; nil without a limit of the node
}

// kind is a limit for each of many subjects: addresses, keys, rooms or participants.
type kind struct {
	limit, of string
	rate      int
	subject   func(Who) string
	joins     *ratelimit.Keyed[string]
}

// New returns the limits of a configuration.
func New(cfg Config, reg prometheus.Registerer) *Joins {
	j := &Joins{
		delayed: prometheus.NewCounter(prometheus.CounterOpts{Name: "meridian_limits_joins_delayed_total", Help: "Joins delayed by a rate limit."}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "meridian_limits_joins_refused_total", Help: "Joins refused by a limit, by its key in the configuration."}, []string{"limit"}),
	}
	j.Set(cfg)
	reg.MustRegister(j.delayed, j.refused)
	return j
}

// Set replaces the rates, and forgets the joins so far.
func (j *Joins) Set(cfg Config) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.kinds, j.shares = nil, nil
	add := func(limit, of string, rate int, saved ratelimit.Rate, subject func(Who) string) {
		j.refused.WithLabelValues(limit)
		if rate > 0 {
			j.kinds = append(j.kinds, kind{limit, of, rate, subject, ratelimit.NewKeyed[string](saved, maxTracked)})
		}
	}
	each := func(limit, of string, rate int, subject func(Who) string) {
		add(limit, of, rate, ratelimit.PerSecond(rate, burst), subject)
	}
	turns := ratelimit.Rate{PerSecond: float64(cfg.Joins), Burst: 1 + int(float64(cfg.Joins)*turnBurst.Seconds())}
	add("joins", "", cfg.Joins, turns, func(Who) string { return "" })
	if cfg.Joins > 0 {
		j.shares = newShares(turns)
	}
	each("joins_per_participant", " of this participant", cfg.JoinsPerParticipant, func(w Who) string { return string(w.Room) + "\x00" + string(w.Identity) })
	each("joins_per_room", " to this room", cfg.JoinsPerRoom, func(w Who) string { return string(w.Room) })
	each("joins_per_address", " from your network", cfg.JoinsPerAddress, func(w Who) string { return w.Room.Project().Qualify(network(w.Address)) })
	each("joins_per_key", " with this API key", cfg.JoinsPerKey, func(w Who) string { return w.Key })
}

// network returns what stands for an address: providers assign an IPv6 network of 64 bits to each household.
func network(a netip.Addr) string {
	if a.Is6() {
		p, _ := a.WithZone("").Prefix(64)
		return p.String()
	}
	return a.String()
}

// Wait returns when a new participant may join: usually at once, and in a storm after up to maxWait. It returns an *ExceededError if that
// would take longer, or the error of ctx.
func (j *Joins) Wait(ctx context.Context, w Who) error {
	delay, err := j.Reserve(w)
	if delay <= 0 {
		return err
	}
	return wait.Sleep(ctx, delay)
}

// Reserve is Wait for a caller that waits itself, for the time returned.
func (j *Joins) Reserve(w Who) (time.Duration, error) {
	delay, err := j.reserve(w, time.Now())
	if err != nil {
		j.refused.WithLabelValues(err.Limit).Inc()
		return 0, err
	}
	if delay > 0 {
		j.delayed.Inc()
	}
	return delay, nil
}

// reserve counts a join, and returns how long it has to wait. A refused one does not count.
func (j *Joins) reserve(w Who, now time.Time) (time.Duration, *ExceededError) {
	j.mu.Lock()
	defer j.mu.Unlock()
	p := party{w.Room.Project(), w.Running}
	own := j.shares.delay(p, now)
	sooner := func(kind int, delay time.Duration) time.Duration {
		if kind == 0 {
			return min(delay, own)
		}
		return delay
	}
	for i, k := range j.kinds {
		if sooner(i, k.joins.Delay(k.subject(w), 1, now)) > maxWait {
			return 0, &ExceededError{k.limit, k.rate, k.of}
		}
	}
	var delay time.Duration
	for i, k := range j.kinds {
		delay = max(delay, sooner(i, k.joins.Take(k.subject(w), 1, now)))
	}
	j.shares.take(p, now)
	return delay, nil
}

package rooms

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/internal/apiclient"
	"github.com/meridian-sfu/meridian/internal/stats"
	"github.com/meridian-sfu/meridian/internal/wait"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Config describes the measurement.
type Config struct {
	URLs        []string      // HTTP addresses of the nodes, used in turn; required
	Key, Secret string        // API key and secret
	AdminToken  string        // for the metrics of nodes at public addresses; may be empty
	Rooms       int           // number of rooms; default 2000
	AtOnce      int           // concurrent requests; default 16
	Idle        time.Duration // how long to measure the nodes' processor time, both without and with the rooms; default 10 s
}

// DefaultConfig returns a measurement with 2,000 rooms.
func DefaultConfig() Config { return Config{Rooms: 2000, AtOnce: 16, Idle: 10 * time.Second} }

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	check := problems.List{Prefix: "rooms: "}
	check.Require(len(c.URLs) > 0, "no URL")
	check.Require(c.Rooms >= 1 && c.AtOnce >= 1, "%d rooms, %d at once: both must be at least 1", c.Rooms, c.AtOnce)
	check.Require(c.Idle >= 0, "idle is %v, must not be negative", c.Idle)
	return check.Err()
}

// Result holds the measurements.
type Result struct {
	Rooms      int     `json:"rooms"`
	Alone      float64 `json:"create_alone_ms"` // one request at a time, median
	PerSecond  float64 `json:"creates_per_second"`
	Median     float64 `json:"create_p50_ms"`
	Slow       float64 `json:"create_p95_ms"`
	List       float64 `json:"list_all_ms"` // median over the nodes
	Listed     int     `json:"listed"`
	ByName     float64 `json:"list_by_name_ms"` // median
	CPUWithout float64 `json:"cpu_without"`     // cores
	CPUWith    float64 `json:"cpu_with"`        // cores
}

// String formats the result as text.
func (r Result) String() string {
	return fmt.Sprintf(`create: %.1f ms alone; %.0f a second, median %.1f ms, 95 %% within %.1f ms
list:   %d rooms in %.0f ms; one by name in %.1f ms
idle:   %.1f %% of a core with %d rooms, %.1f %% without
`, r.Alone, r.PerSecond, r.Median, r.Slow, r.Listed, r.List, r.ByName, 100*r.CPUWith, r.Rooms, 100*r.CPUWithout)
}

// alone is the number of requests sent one after the other.
const alone = 50

// Run performs the measurement. Its error is that of ctx or of the first failed request.
func Run(ctx context.Context, c Config) (res Result, err error) {
	if err := c.Validate(); err != nil {
		return res, err
	}
	jwt, err := token.Mint(c.Key, c.Secret, token.Claims{Grant: token.Grant{RoomCreate: true, RoomList: true}}, 24*time.Hour, time.Now())
	if err != nil {
		return res, err
	}
	api := &client{urls: c.URLs, token: jwt, adminToken: c.AdminToken}
	res.Rooms = c.Rooms
	if res.CPUWithout, err = api.cpu(ctx, c.Idle); err != nil {
		return res, err
	}
	prefix := fmt.Sprintf("bench-rooms-%d-", time.Now().UnixNano())
	name := func(i int) string { return prefix + strconv.Itoa(i) }
	defer func() {
		_, gone := api.each(context.WithoutCancel(ctx), c.Rooms, c.AtOnce, "DeleteRoom", func(i int) any { return map[string]any{"room": name(i)} })
		if err == nil {
			err = gone
		}
	}()
	create := func(i int) any { return map[string]any{"name": name(i), "emptyTimeout": 3600, "maxParticipants": 3} }
	first := min(alone, c.Rooms)
	took, err := api.each(ctx, first, 1, "CreateRoom", create)
	if err != nil {
		return res, err
	}
	res.Alone = milliseconds(stats.Quantile(took, 0.5))
	if rest := c.Rooms - first; rest > 0 {
		start := time.Now()
		took, err = api.each(ctx, rest, c.AtOnce, "CreateRoom", func(i int) any { return create(first + i) })
		if err != nil {
			return res, err
		}
		res.PerSecond = float64(rest) / time.Since(start).Seconds()
		res.Median, res.Slow = milliseconds(stats.Quantile(took, 0.5)), milliseconds(stats.Quantile(took, 0.95))
	}
	var lists []time.Duration
	for i := range c.URLs {
		start := time.Now()
		var all struct{ Rooms []struct{ Name string } }
		if err := api.call(ctx, i, "ListRooms", map[string]any{}, &all); err != nil {
			return res, err
		}
		lists = append(lists, time.Since(start))
		res.Listed = len(all.Rooms)
	}
	res.List = milliseconds(stats.Quantile(lists, 0.5))
	took, err = api.each(ctx, first, 1, "ListRooms", func(i int) any { return map[string]any{"names": []string{name(i)}} })
	if err != nil {
		return res, err
	}
	res.ByName = milliseconds(stats.Quantile(took, 0.5))
	res.CPUWith, err = api.cpu(ctx, c.Idle)
	return res, err
}

// client sends requests to the nodes in turn.
type client struct {
	urls       []string
	token      string
	adminToken string
}

func (a *client) call(ctx context.Context, i int, method string, request, answer any) error {
	server := apiclient.Client{Base: strings.TrimSuffix(a.urls[i%len(a.urls)], "/"), Token: a.token}
	if err := server.Twirp(ctx, "RoomService/"+method, request, answer); err != nil {
		return fmt.Errorf("rooms: %s: %w", method, err)
	}
	return nil
}

// each sends n requests, atOnce of them concurrently, and returns the duration of each.
func (a *client) each(ctx context.Context, n, atOnce int, method string, request func(i int) any) ([]time.Duration, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	took := make([]time.Duration, n)
	var (
		wg   sync.WaitGroup
		next atomic.Int64
	)
	for range atOnce {
		wg.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= n || ctx.Err() != nil {
					return
				}
				start := time.Now()
				if err := a.call(ctx, i, method, request(i), nil); err != nil {
					cancel(err)
					return
				}
				took[i] = time.Since(start)
			}
		})
	}
	wg.Wait()
	return took, context.Cause(ctx)
}

// cpu returns how many cores all nodes use during the given time.
func (a *client) cpu(ctx context.Context, during time.Duration) (float64, error) {
	if during == 0 {
		return 0, nil
	}
	before, start := a.cpuSeconds(ctx), time.Now()
	if !wait.For(ctx, during) {
		return 0, context.Cause(ctx)
	}
	return (a.cpuSeconds(ctx) - before) / time.Since(start).Seconds(), nil
}

func (a *client) cpuSeconds(ctx context.Context) (sum float64) {
	for _, url := range a.urls {
		var text string // A server without metrics counts as 0.
		_ = apiclient.Client{Base: strings.TrimSuffix(url, "/"), Token: a.adminToken}.Get(ctx, "/metrics", &text)
		seconds, _ := apiclient.Metrics(text).Sum("process_cpu_seconds_total")
		sum += seconds
	}
	return sum
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	scheduleRecord = "backup/schedule"
	pollInterval   = 10 * time.Second
	recordTimeout  = 30 * time.Second
	maxDuration    = 48 * time.Hour
)

var errNotDue = errors.New("the backup is not due, or another node makes it")

// scheduleState is a record in Raft.
type scheduleState struct {
	Node      mesh.NodeID `json:"node"`               // made the latest attempt
	Lease     time.Time   `json:"lease,omitzero"`     // until when that attempt counts as running
	Failed    time.Time   `json:"failed,omitzero"`    // when it has failed
	Problem   string      `json:"problem,omitempty"`  // why
	Succeeded time.Time   `json:"succeeded,omitzero"` // when the latest complete backup began
	Since     time.Time   `json:"since"`              // of the first attempt
}

func parseScheduleState(data string) (p scheduleState) {
	_ = json.Unmarshal([]byte(data), &p) // Without a record, a backup is due.
	return p
}

// Scheduler makes the backups of a Schedule. Each node has one, and a lease in Raft lets one of them work at a time. The node of the last
// backup goes first, so that backups in a local directory stay together; after a failure the others do.
type Scheduler struct {
	service   *Service
	schedule  Schedule
	ephemeral bool
	started   time.Time
}

// NewScheduler registers the metrics. An ephemeral node makes no backups, because it may end in the middle of one.
// It fails if the node would have to store backups without a key.
func NewScheduler(service *Service, schedule Schedule, ephemeral bool, reg prometheus.Registerer) (*Scheduler, error) {
	if schedule.Enabled() && !ephemeral && len(keysOf(schedule.Storage.Key, service.node.Secrets())) == 0 {
		return nil, errNoKey
	}
	s := &Scheduler{service, schedule, ephemeral, time.Now()}
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_backup_last_success_timestamp_seconds", Help: "When the mesh began its latest complete scheduled backup; 0 if there is none.",
	}, func() float64 { return float64(max(0, s.state().Succeeded.Unix())) }))
	return s, nil
}

func (s *Scheduler) state() scheduleState {
	return parseScheduleState(s.service.deps.Record(scheduleRecord))
}

// grace is the length of a lease, a node's head start, and the time that a mesh gets to form after a start.
func (s *Scheduler) grace() time.Duration { return min(s.schedule.Every/2, 5*time.Minute) }

// Warning describes a failed attempt, or urgently the lack of a complete backup for two intervals. It is empty otherwise.
func (s *Scheduler) Warning(now time.Time) (text string, urgent bool) {
	if !s.schedule.Enabled() {
		return "", false
	}
	p := s.state()
	since := latest(p.Succeeded, p.Since)
	if since.IsZero() {
		since = s.started
	}
	text = p.Problem
	if now.Sub(since) <= 2*s.schedule.Every {
		return text, false
	}
	if text == "" {
		text = "it needs a quorum, and a node with backup.storage that is not ephemeral"
	}
	return fmt.Sprintf("no complete backup since %s UTC: %s", since.UTC().Format(time.DateTime), text), true
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// Run makes backups until ctx ends, and returns nil.
func (s *Scheduler) Run(ctx context.Context) error {
	if !s.schedule.Enabled() || s.ephemeral {
		<-ctx.Done()
	}
	for wait.For(ctx, pollInterval) {
		if s.service.deps.Mesh() != "" && s.update(ctx, s.acquire) == nil {
			s.attempt(ctx)
		}
	}
	return nil
}

func (s *Scheduler) acquire(p *scheduleState) bool {
	now, self, every := time.Now(), s.service.node.ID, s.schedule.Every
	if latest(p.Succeeded, p.Failed, p.Lease).After(now.Add(every)) { // A wrong clock must not put backups off for years.
		*p = scheduleState{}
	}
	due := latest(p.Succeeded.Add(every), p.Lease, p.Failed.Add(min(every/2, time.Hour)))
	if first := (p.Node == self) == p.Failed.IsZero(); !first {
		due = due.Add(s.grace())
	}
	if now.Before(due) || now.Sub(s.started) < s.grace() {
		return false
	}
	if p.Node, p.Lease = self, now.Add(s.grace()); p.Since.IsZero() {
		p.Since = now
	}
	return true
}

// update changes the record atomically, unless change reports false.
func (s *Scheduler) update(ctx context.Context, change func(*scheduleState) bool) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	return s.service.deps.UpdateRecord(ctx, scheduleRecord, func(data string) (string, error) {
		p := parseScheduleState(data)
		if !change(&p) {
			return "", errNotDue
		}
		text, err := json.Marshal(p)
		return string(text), err
	})
}

// attempt makes a backup while it holds the lease, and records the result.
func (s *Scheduler) attempt(ctx context.Context) {
	began, self := time.Now(), s.service.node.ID
	leased, cancel := context.WithTimeout(ctx, maxDuration)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		defer cancel()
		renew := func(p *scheduleState) bool {
			p.Lease = time.Now().Add(s.grace())
			return p.Node == self
		}
		for wait.For(leased, s.grace()/3) {
			if errors.Is(s.update(leased, renew), errNotDue) {
				return
			}
		}
	})
	complete, err := s.store(leased, began.UTC().Format(nameLayout))
	cancel()
	renewing.Wait()
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		s.service.log.Error("scheduled backup failed", "err", err)
	}
	_ = s.update(ctx, func(p *scheduleState) bool { // Without the result, the backup is repeated when the lease ends.
		p.Lease, p.Failed, p.Problem = time.Time{}, time.Now(), ""
		if complete {
			p.Succeeded, p.Failed = began, time.Time{}
		}
		if err != nil {
			p.Problem = fmt.Sprintf("the scheduled backup has failed on node %s: %.500s", self, err)
		}
		return p.Node == self
	})
}

func (s *Scheduler) store(ctx context.Context, name string) (complete bool, _ error) {
	repo, err := OpenRepository(s.schedule.Storage, s.service.node.Secrets()...)
	if err != nil {
		return false, err
	}
	m, err := repo.add(ctx, name, func(w io.Writer) error { return s.service.Write(ctx, w, s.schedule.WithoutRecordings) })
	if err != nil {
		return false, err
	}
	s.service.log.Info("scheduled backup stored", "file", repo.store.Location(name), "complete", m.Complete())
	if err := repo.prune(ctx, name, s.schedule.Keep); err != nil {
		return m.Complete(), fmt.Errorf("it is stored, but old ones were not deleted: %w", err)
	}
	for _, o := range m.LeftOut {
		if o.Failed {
			return false, fmt.Errorf("it lacks %s: %s", o.What, o.Why)
		}
	}
	return true, nil
}

package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/wait"
)

const (
	// Nodes with a storage and those without have a record each, so that the latter never take a turn of the former.
	scheduleRecord = "backup/schedule"
	onNodesRecord  = "backup/nodes"

	pollInterval  = 10 * time.Second
	recordTimeout = 30 * time.Second
	maxDuration   = 48 * time.Hour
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
	Latest    string      `json:"latest,omitempty"`   // name of the latest backup, complete or not
}

func parseScheduleState(data string) (p scheduleState) {
	_ = json.Unmarshal([]byte(data), &p) // Without a record, a backup is due.
	return p
}

// Scheduler makes the backups of a Schedule. Each node has one, and a lease in Raft lets one of them work at a time. The node of the last
// backup goes first, so that backups in a local directory stay together; after a failure the others do.
type Scheduler struct {
	service  *Service
	schedule Schedule
	started  time.Time
	repo     *Repository // nil unless this node takes part

	caughtUp   string                 // the latest backup on the nodes, and the nodes, that this one has caught up with
	fetchAfter time.Time              // after a failure
	unfetched  atomic.Pointer[string] // why it lacks one
}

// Status describes the scheduled backups of a mesh.
type Status struct {
	Scheduled bool
	OnNodes   bool      // no storage is named, so they are only on the fixed nodes
	Succeeded time.Time // when the latest complete one began
}

// NewScheduler registers the metrics. An ephemeral node makes no backups, because it may end in the middle of one.
// It fails if the node would have to store backups without a key.
func NewScheduler(service *Service, schedule Schedule, ephemeral bool, reg prometheus.Registerer) (*Scheduler, error) {
	if schedule.Enabled() && !ephemeral && len(keysOf(schedule.Storage.Key, service.node.Secrets())) == 0 {
		return nil, errNoKey
	}
	s := &Scheduler{service: service, schedule: schedule, started: time.Now()}
	if schedule.Enabled() && schedule.Every > 0 && !ephemeral {
		var err error
		if s.repo, err = openFor(&service.node, schedule.Storage); err != nil {
			return nil, fmt.Errorf("backup.storage: %w", err)
		} else if schedule.OnNodes {
			service.onNodes = s.repo
		}
	}
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "meridian_backup_last_success_timestamp_seconds", Help: "When the mesh began its latest complete scheduled backup; 0 if there is none.",
	}, func() float64 { return float64(max(0, s.Status().Succeeded.Unix())) }))
	return s, nil
}

func (s *Scheduler) state(record string) scheduleState {
	return parseScheduleState(s.service.deps.Record(record))
}

// record returns the record of the schedule that the mesh follows as far as this node knows, or "" for none. Backups on
// the nodes give way to those that any node makes into a storage.
func (s *Scheduler) record() string {
	own, p := s.schedule.Enabled() && s.schedule.Every > 0, s.state(scheduleRecord)
	every := max(s.schedule.Every, DefaultSchedule().Every)
	switch {
	case own && !s.schedule.OnNodes, time.Since(latest(p.Succeeded, p.Failed, p.Lease)) < 2*every:
		return scheduleRecord
	case own:
		return onNodesRecord
	}
	return ""
}

// ownRecord is that of this node's schedule.
func (s *Scheduler) ownRecord() string {
	if s.schedule.OnNodes {
		return onNodesRecord
	}
	return scheduleRecord
}

// Status returns what this node knows of the mesh's scheduled backups.
func (s *Scheduler) Status() Status {
	record := s.record()
	if record == "" {
		return Status{}
	}
	return Status{Scheduled: true, OnNodes: record == onNodesRecord, Succeeded: s.state(record).Succeeded}
}

// grace is the length of a lease, a node's head start, and the time that a mesh gets to form after a start.
func (s *Scheduler) grace() time.Duration { return min(s.schedule.Every/2, 5*time.Minute) }

// Warning describes a failed attempt, or urgently the lack of a complete backup for two intervals. It is empty otherwise.
func (s *Scheduler) Warning(now time.Time) (text string, urgent bool) {
	if !s.schedule.Enabled() || s.schedule.Every == 0 || s.record() != s.ownRecord() {
		return "", false
	}
	p := s.state(s.ownRecord())
	since := latest(p.Succeeded, p.Since)
	if since.IsZero() {
		since = s.started
	}
	if text = p.Problem; text == "" {
		text = *cmp.Or(s.unfetched.Load(), new(""))
	}
	if now.Sub(since) <= 2*s.schedule.Every {
		return text, false
	}
	if text == "" {
		text = "it needs a quorum, and a node with backup.storage that is not ephemeral"
		if s.schedule.OnNodes {
			text = "it needs a quorum, a node that is not ephemeral, and no node of release 0.4"
		}
	}
	return fmt.Sprintf("no complete backup since %s UTC: %s", since.UTC().Format(time.DateTime), text), true
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// Run makes backups until ctx ends, and returns nil.
func (s *Scheduler) Run(ctx context.Context) error {
	for wait.For(ctx, pollInterval) {
		takesPart := s.repo != nil && s.record() == s.ownRecord() &&
			(!s.schedule.OnNodes || s.service.deps.Database.MayHaveRows())
		if !takesPart || !s.schedule.OnNodes {
			s.dropLeftovers()
		}
		if !takesPart || s.service.deps.Mesh() == "" || s.schedule.OnNodes && !s.allKnowLean() {
			continue
		}
		// The local view comes first, since an update asks the leader.
		if p := s.state(s.ownRecord()); s.acquire(&p) && s.update(ctx, s.acquire) == nil {
			s.attempt(ctx)
		}
		if s.schedule.OnNodes {
			s.catchUp(ctx)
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
	return s.service.deps.UpdateRecord(ctx, s.ownRecord(), func(data string) (string, error) {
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
	name := began.UTC().Format(nameLayout)
	x := extent{WithoutRecordings: s.schedule.WithoutRecordings || s.schedule.OnNodes, Lean: s.schedule.OnNodes}
	m, err := s.store(leased, name, func(w io.Writer) error { return s.service.write(leased, w, x) })
	if err == nil {
		err = m.firstFailure()
	}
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
		if m != nil {
			p.Latest = name
		}
		if m != nil && m.Complete() {
			p.Succeeded, p.Failed = began, time.Time{}
		}
		if err != nil {
			p.Problem = fmt.Sprintf("the scheduled backup has failed on node %s: %.500s", self, err)
		}
		return p.Node == self
	})
}

// store adds an archive to the repository, and deletes old ones. It returns the manifest if the archive is stored.
func (s *Scheduler) store(ctx context.Context, name string, write func(io.Writer) error) (*Manifest, error) {
	m, err := s.repo.add(ctx, name, func(w io.Writer) error {
		if s.schedule.OnNodes {
			w = Sparing(w, s.schedule.Storage.Folder)
		}
		return write(w)
	})
	if err != nil {
		return nil, err
	}
	s.service.log.Info("scheduled backup stored", "file", s.repo.store.Location(name), "complete", m.Complete())
	keep := s.schedule.Keep
	if s.schedule.OnNodes {
		keep = s.affordable(name)
	}
	if err := s.repo.prune(ctx, name, keep); err != nil {
		return m, fmt.Errorf("it is stored, but old ones were not deleted: %w", err)
	}
	return m, nil
}

package raft

import (
	"errors"
	"fmt"
	"time"
)

// Config configures one node of the group.
type Config struct {
	// DataDir holds the Raft log (raft.db) and snapshots. It is created with mode 0700 if missing. Required.
	DataDir string
	// CopyDir holds the node's copy of the key-value store. Empty keeps none.
	CopyDir string
	// Bootstrap lets a node without stored state found a group if the mesh has none. Set it on one node of a new mesh; it has no
	// effect once a group exists. Default false.
	Bootstrap bool
	// BootstrapWait is how long a node looks for an existing group before it founds one. It is also how long a group must have had
	// no leader, or have lost against another group, before this node acts on it. Default 3 s.
	BootstrapWait time.Duration
	// VoterReplaceAfter is how long a voter with a lasting disk must be missing, or unable to keep up, before another node takes its seat.
	// Default 60 s.
	VoterReplaceAfter time.Duration
	// SuccessionAfter is how long all voters must not have heard their leader before its successor stands for election. It must exceed
	// the longest RTT between voters. Default 400 ms, also if it is 0.
	SuccessionAfter time.Duration
	// HeartbeatTimeout is how long a single follower waits for its leader before it requests an election; the actual wait is one to
	// three times this value. It should leave time for the succession, which takes half an RTT. Default 700 ms.
	HeartbeatTimeout time.Duration
	// ElectionTimeout is how long a candidate waits for votes. At least HeartbeatTimeout. Default 700 ms.
	ElectionTimeout time.Duration
	// LeaderLeaseTimeout is how long a leader keeps its role without hearing from a majority. At most HeartbeatTimeout. Default 500
	// ms.
	LeaderLeaseTimeout time.Duration
	// CommitTimeout is the idle time after which a leader informs followers of the latest commit. Default 50 ms.
	CommitTimeout time.Duration
	// RequestTimeout limits one request to another node. Calls continue with further attempts until their context ends. Default 3
	// s.
	RequestTimeout time.Duration
	// VoterInterval is the interval at which the leader reviews the set of voters. Default 1 s.
	VoterInterval time.Duration
	// StatusInterval is the interval at which a node checks its own role and sends a heartbeat to its watchers. A watcher that
	// receives nothing for six intervals switches to another voter. Default 250 ms.
	StatusInterval time.Duration
	// SnapshotThreshold is the number of log entries after which a snapshot is written even if they are small, at most
	// every two minutes. No more entries than that are kept from before a snapshot. Default 4096.
	SnapshotThreshold uint64
}

// DefaultConfig returns the defaults documented at each field. DataDir is empty.
func DefaultConfig() Config {
	return Config{
		BootstrapWait:      3 * time.Second,
		VoterReplaceAfter:  time.Minute,
		SuccessionAfter:    400 * time.Millisecond,
		HeartbeatTimeout:   700 * time.Millisecond,
		ElectionTimeout:    700 * time.Millisecond,
		LeaderLeaseTimeout: 500 * time.Millisecond,
		CommitTimeout:      50 * time.Millisecond,
		RequestTimeout:     3 * time.Second,
		VoterInterval:      time.Second,
		StatusInterval:     250 * time.Millisecond,
		SnapshotThreshold:  4096,
	}
}

// Validate returns all problems of c, joined.
func (c Config) Validate() error {
	var errs []error
	if c.DataDir == "" {
		errs = append(errs, errors.New("DataDir is empty"))
	}
	for _, f := range []struct {
		name     string
		value    time.Duration
		min, max time.Duration
	}{
		{"BootstrapWait", c.BootstrapWait, 0, time.Minute},
		{"VoterReplaceAfter", c.VoterReplaceAfter, time.Second, 24 * time.Hour},
		{"SuccessionAfter", c.SuccessionAfter, 0, time.Minute},
		{"HeartbeatTimeout", c.HeartbeatTimeout, 10 * time.Millisecond, time.Minute},
		{"ElectionTimeout", c.ElectionTimeout, 10 * time.Millisecond, time.Minute},
		{"LeaderLeaseTimeout", c.LeaderLeaseTimeout, 10 * time.Millisecond, time.Minute},
		{"CommitTimeout", c.CommitTimeout, time.Millisecond, time.Second},
		{"RequestTimeout", c.RequestTimeout, 10 * time.Millisecond, time.Minute},
		{"VoterInterval", c.VoterInterval, 10 * time.Millisecond, time.Minute},
		{"StatusInterval", c.StatusInterval, 10 * time.Millisecond, time.Minute},
	} {
		if f.value < f.min || f.value > f.max {
			errs = append(errs, fmt.Errorf("%s is %v, must be %v to %v", f.name, f.value, f.min, f.max))
		}
	}
	if c.ElectionTimeout < c.HeartbeatTimeout {
		errs = append(errs, fmt.Errorf("ElectionTimeout (%v) is below HeartbeatTimeout (%v)", c.ElectionTimeout, c.HeartbeatTimeout))
	}
	if c.LeaderLeaseTimeout > c.HeartbeatTimeout {
		errs = append(errs, fmt.Errorf("LeaderLeaseTimeout (%v) exceeds HeartbeatTimeout (%v)", c.LeaderLeaseTimeout, c.HeartbeatTimeout))
	}
	if c.SnapshotThreshold == 0 {
		errs = append(errs, errors.New("SnapshotThreshold is 0"))
	}
	return errors.Join(errs...)
}

package raft

import "github.com/hashicorp/raft"

// Raft does not store which entries are committed, but a log shows it for all except its last ones. The leaders of all
// releases wait for their commits, and after a failure write nothing more in that term. So an entry is committed if so
// many of its kind follow it in its term:
const (
	// commandsInFlight are those in Ownership.committed, the one that commitLoop waits for, and that of proposeLoop.
	commandsInFlight = maxInFlight + 2
	// barriersInFlight has a wide margin: spreadLoop and mayReassign wait for theirs, applyStep for the entry next
	// to it.
	barriersInFlight = 8
)

// commitBound finds the last entry of a log that is sure to be committed.
type commitBound struct {
	index              uint64 // 0 if there is none
	term               uint64
	commands, barriers []uint64 // indexes of the latest ones in term
}

// note takes the next entry of the log.
func (b *commitBound) note(l *raft.Log) {
	if l.Term != b.term {
		b.term, b.commands, b.barriers = l.Term, nil, nil
	}
	push := func(latest []uint64, inFlight int) []uint64 {
		if latest = append(latest, l.Index); len(latest) > inFlight {
			b.index, latest = max(b.index, latest[0]), latest[1:]
		}
		return latest
	}
	switch l.Type {
	case raft.LogCommand:
		b.commands = push(b.commands, commandsInFlight)
	case raft.LogBarrier:
		b.barriers = push(b.barriers, barriersInFlight)
	default:
	}
}

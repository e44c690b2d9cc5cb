package raft

import "sort"

// entryOverhead is about what is stored with the data of an entry.
const entryOverhead = 80

// logSizes has the space that each entry of the log takes on disk, from the latest gap on. The zero value is empty.
type logSizes struct {
	before uint64  // index of the entry before the first
	sums   []int64 // running totals; sums[i] is that of entry before+i
}

// diskBytes returns the space of a stored value. bbolt fills a page by half, and rounds large values up to pages.
func diskBytes(value int) int64 { return int64(value + min(value, 4<<10)) }

func (s *logSizes) last() uint64 { return s.before + uint64(max(len(s.sums), 1)-1) }

// add appends an entry with a stored value of so many bytes.
func (s *logSizes) add(index uint64, value int) {
	if len(s.sums) == 0 || index != s.last()+1 {
		s.before, s.sums = index-1, []int64{0}
	}
	s.sums = append(s.sums, s.sums[len(s.sums)-1]+diskBytes(value))
}

// position returns the place in sums of an entry, or of the nearest one.
func (s *logSizes) position(index uint64) uint64 {
	return min(max(index, s.before), s.last()) - s.before
}

// remove takes entries from the beginning or the end.
func (s *logSizes) remove(first, last uint64) {
	switch {
	case len(s.sums) == 0, last <= s.before, first > s.last():
	case last >= s.last():
		s.sums = s.sums[:s.position(max(first, 1)-1)+1]
	default:
		s.before, s.sums = last, s.sums[s.position(last):]
	}
}

// between returns the space of the entries after one index, up to another.
func (s *logSizes) between(after, upTo uint64) int64 {
	if len(s.sums) == 0 || after >= upTo {
		return 0
	}
	return s.sums[s.position(upTo)] - s.sums[s.position(after)]
}

// cut returns the lowest index after which the entries up to another take at most so many bytes, and have no gap.
func (s *logSizes) cut(upTo uint64, bytes int64) uint64 {
	if len(s.sums) == 0 || upTo < s.before || upTo > s.last() {
		return upTo
	}
	within := func(i int) bool { return s.between(s.before+uint64(i), upTo) <= bytes }
	return s.before + uint64(sort.Search(len(s.sums), within))
}

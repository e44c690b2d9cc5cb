package sfu

import (
	"sync"
	"unsafe"
)

// maxBacklogs is the memory for reliable messages that wait for all readers of a node.
const maxBacklogs = 512 << 20

// messageID names the memory of a message, which all its recipients share.
type messageID struct {
	first *byte
	bytes int
}

func idOf(message []byte) messageID { return messageID{unsafe.SliceData(message), len(message)} }

// backlogs counts the reliable messages that wait on a node. A message counts once, however many wait for it.
// The zero value is ready, and it is safe for concurrent use.
type backlogs struct {
	mu      sync.Mutex
	holders map[messageID]int // guarded by mu
	bytes   int               // guarded by mu
	readers int               // guarded by mu; channels with waiting messages
}

// hold counts a message for a reader that has some bytes waiting. While the memory is used up, it refuses readers
// that have more than an equal share. So those who keep up are safe, and the sum stays near maxBacklogs.
func (b *backlogs) hold(message []byte, waiting int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if waiting == 0 {
		b.readers++
	} else if b.bytes > maxBacklogs && waiting > maxBacklogs/b.readers {
		return false
	}
	if b.holders == nil {
		b.holders = map[messageID]int{}
	}
	key := idOf(message)
	if b.holders[key]++; b.holders[key] == 1 {
		b.bytes += len(message)
	}
	b.bytes += waitingOverhead
	return true
}

// release undoes hold for some messages of a reader. last says that it has no others.
func (b *backlogs) release(messages [][]byte, last bool) {
	if len(messages) == 0 {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, message := range messages {
		key := idOf(message)
		if b.holders[key]--; b.holders[key] == 0 {
			delete(b.holders, key)
			b.bytes -= len(message)
		}
		b.bytes -= waitingOverhead
	}
	if last {
		b.readers--
	}
}

package cluster

import "slices"

// queued is an encoded message. It is a kept one if it has a share.
type queued struct {
	bytes []byte
	share string
	state bool // see Feed.SendState
}

// amount is a number of messages with their size.
type amount struct{ messages, bytes int }

func (a *amount) add(m queued, sign int) {
	a.messages, a.bytes = a.messages+sign, a.bytes+sign*len(m.bytes)
}

// feedQueue has the messages for one peer that are not acknowledged. Its zero value is empty.
type feedQueue struct {
	list    []queued          // The oldest is first.
	written amount            // So much of the front of list is on the present stream.
	plain   amount            // number of messages without a share, written or not
	state   amount            // those of plain whose bytes have no limit
	kept    amount            // number of messages with a share that are not written
	shares  map[string]amount // kept, by share
}

// admits reports whether there is space for a kept message. All shares together may fill half of the limit, and one share may at most equal the
// space that is still free in that half. So a share that floods leaves space for the others.
func (q *feedQueue) admits(m queued, limit amount) bool {
	own := q.shares[m.share]
	return own.bytes+len(m.bytes) <= limit.bytes/2-q.kept.bytes && own.messages < limit.messages/2-q.kept.messages
}

// overflows reports whether a message without a share would exceed the limit.
func (q *feedQueue) overflows(m queued, limit amount) bool {
	tooLarge := !m.state && q.plain.bytes-q.state.bytes+len(m.bytes) > limit.bytes
	return q.plain.messages > 0 && (q.plain.messages >= limit.messages || tooLarge)
}

func (q *feedQueue) push(m queued) {
	q.list = append(q.list, m)
	q.countPlain(m, 1)
	q.countKept(m, 1)
}

func (q *feedQueue) countPlain(m queued, sign int) {
	if m.share == "" {
		q.plain.add(m, sign)
	}
	if m.state {
		q.state.add(m, sign)
	}
}

func (q *feedQueue) countKept(m queued, sign int) {
	if m.share == "" {
		return
	}
	own := q.shares[m.share]
	own.add(m, sign)
	q.kept.add(m, sign)
	switch {
	case own.messages == 0:
		delete(q.shares, m.share)
	case q.shares == nil:
		q.shares = map[string]amount{m.share: own}
	default:
		q.shares[m.share] = own
	}
}

// write returns the next messages for the stream: about size bytes, and none while a whole window is not acknowledged.
func (q *feedQueue) write(size int, window amount) (messages [][]byte) {
	const overhead = 5 // Each message is preceded by a tag and its length.
	for _, m := range q.list[q.written.messages:] {
		size -= len(m.bytes) + overhead
		if size < 0 && len(messages) > 0 || q.written.messages >= window.messages || q.written.bytes >= window.bytes {
			break
		}
		messages = append(messages, m.bytes)
		q.written.add(m, 1)
		q.countKept(m, -1)
	}
	return messages
}

// rewind notes that the stream has ended, so that all messages are written again.
func (q *feedQueue) rewind() {
	for _, m := range q.list[:q.written.messages] {
		q.countKept(m, 1)
	}
	q.written = amount{}
}

// pop removes the oldest n messages.
func (q *feedQueue) pop(n int) {
	for _, m := range q.list[:n] {
		q.countPlain(m, -1)
		if q.written.messages > 0 {
			q.written.add(m, -1)
		} else {
			q.countKept(m, -1)
		}
	}
	clear(q.list[:n])
	if q.list = q.list[n:]; len(q.list) == 0 {
		q.list = nil
	}
}

// dropPlain removes the messages without a share, and returns their number. The others are written again.
func (q *feedQueue) dropPlain() int {
	n := q.plain.messages
	q.rewind()
	q.list = slices.DeleteFunc(q.list, func(m queued) bool { return m.share == "" })
	q.plain, q.state = amount{}, amount{}
	return n
}

package localroom

import (
	"sync"
	"time"
)

// This file decides when a sender of reliable data waits. It keeps to the pace of its fastest recipient, so a slow one
// delays nobody else, until that one is far behind. It never waits long for a recipient that reads less than
// readerStep in readerPatience, which is 2 Mbit/s. Such a client is disconnected when its backlog is full.

const (
	readerBehind       = 1 << 20   // unread bytes
	readerFarBehind    = 16 << 20  // half of the backlog that package sfu keeps
	readerStep         = 512 << 10 // a reader stays behind, or far behind, until it is this much below the mark
	readerPatience     = 2 * time.Second
	linkPatience       = 5 * time.Second // longer than it takes to find that a node has failed
	readerPollInterval = 10 * time.Millisecond
)

// lag is how a recipient holds up a sender.
type lag uint8

const (
	tooSlow   lag = iota // senders have given up waiting
	keepsUp              // so senders need not wait for those that are only behind
	behind               // senders wait, unless another recipient keeps up
	farBehind            // senders wait
)

// reader is a client that receives reliable data, or the link to another node. It is safe for concurrent use.
type reader struct {
	backlog  func() int // unread bytes
	patience time.Duration

	mu    sync.Mutex
	level lag       // guarded by mu; by the backlog alone
	slow  bool      // guarded by mu; it read less than readerStep in the latest period of patience
	since time.Time // guarded by mu; start of the present period
	read  int       // guarded by mu; bytes read in it
	last  int       // guarded by mu; the backlog at the latest call
}

func (r *reader) lag(now time.Time) lag {
	r.mu.Lock()
	defer r.mu.Unlock()
	backlog, before := r.backlog(), r.level
	r.read, r.last = r.read+max(0, r.last-backlog), backlog
	switch {
	case backlog > readerFarBehind, before == farBehind && backlog > readerFarBehind-readerStep:
		r.level = farBehind
	case backlog > readerBehind, before >= behind && backlog > readerBehind-readerStep:
		r.level = behind
	default:
		r.level = keepsUp
	}
	if done := before < behind || r.level == keepsUp || r.read >= readerStep; done || now.Sub(r.since) >= r.patience {
		r.slow, r.since, r.read = !done, now, 0
	}
	if r.slow {
		return tooSlow
	}
	return r.level
}

// recipients are those of a reliable message.
type recipients struct {
	prompt  bool                  // one of them kept up when the message was sent
	lagging []func(time.Time) lag // the others, but for those that were too slow
}

// add notes a recipient whose lag is current, and can be asked again.
func (rs *recipients) add(current lag, again func(time.Time) lag) {
	if current >= behind {
		rs.lagging = append(rs.lagging, again)
	}
	rs.prompt = rs.prompt || current == keepsUp
}

// lag returns the lag of all of them together: behind and farBehind hold the sender up.
func (rs *recipients) lag(now time.Time) lag {
	prompt, worst := rs.prompt, keepsUp
	for _, lagAt := range rs.lagging {
		l := lagAt(now)
		prompt, worst = prompt || l == keepsUp, max(worst, l)
	}
	if prompt && worst == behind {
		return keepsUp
	}
	return worst
}

// await returns when the sender no longer has to wait, or when done is closed.
func (rs *recipients) await(done <-chan struct{}) {
	for rs.lag(time.Now()) != keepsUp {
		select {
		case <-done:
			return
		case <-time.After(readerPollInterval):
		}
	}
}

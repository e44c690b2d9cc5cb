package sfu

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// stuckWriter is a data channel whose client reads nothing.
type stuckWriter struct{ messages, bytes int }

func (w *stuckWriter) Send(b []byte) error    { w.messages++; w.bytes += len(b); return nil }
func (w *stuckWriter) BufferedAmount() uint64 { return uint64(w.bytes) }

// A client gets every message however far it falls behind, or none after the first that did not fit.
func TestSlowReaderHasNoGap(t *testing.T) {
	c := idleSFU(DefaultConfig()).newOutChannel(true)
	c.noteWillOpen()
	message, sent := make([]byte, 1000), 0
	fill := func() {
		for ; c.backlog()+len(message) <= maxBacklog; sent++ {
			require.NoError(t, c.send(message))
		}
	}
	fill()
	w := &stuckWriter{}
	c.opened(w)
	require.Less(t, w.bytes, maxReliableBuffer+len(message))
	for w.bytes > 0 {
		w.bytes = 0
		c.flush()
	}
	require.Equal(t, sent, w.messages)

	fill()
	require.ErrorIs(t, c.send(message), ErrSlowReader)
	w.bytes = 0
	require.ErrorIs(t, c.send(message), ErrSlowReader)
	c.flush()
	require.Zero(t, w.bytes)
}

// Readers that each stay within their own limit do not add up to the node's memory, and those who keep up go on.
func TestBacklogsOfANodeAreBounded(t *testing.T) {
	s := idleSFU(DefaultConfig())
	readers := make([]*outChannel, 100)
	for i := range readers {
		readers[i] = s.newOutChannel(true)
		readers[i].noteWillOpen()
	}
	memory, next := make([]byte, 1<<20), 0
	fresh := func() []byte { next++; return memory[next:][:maxMessageBytes] } // counts as another message
	for range 8 << 20 / maxMessageBytes {
		shared := fresh()
		for _, c := range readers {
			require.NoError(t, c.send(shared))
		}
	}
	require.Less(t, s.backlogs.bytes, 9<<20, "a message for all counts once")

	quick, w := s.newOutChannel(true), &stuckWriter{}
	quick.opened(w)
	most := 0
	for i := range 20 << 20 / maxMessageBytes {
		for _, c := range readers {
			_ = c.send(fresh())
			most = max(most, s.backlogs.bytes)
		}
		require.NoError(t, quick.send(fresh()))
		if i%50 == 0 {
			w.bytes = 0
			quick.flush()
		}
	}
	require.InDelta(t, maxBacklogs, most, 1<<20)
	for _, c := range append(readers, quick) {
		c.close()
	}
	require.Zero(t, s.backlogs.bytes)
	require.Zero(t, s.backlogs.readers)
	require.Empty(t, s.backlogs.holders)
}

func TestOutChannelIsBounded(t *testing.T) {
	s := idleSFU(DefaultConfig())
	c := s.newOutChannel(true)
	c.noteWillOpen()
	require.NoError(t, c.send([]byte("x")))
	require.NoError(t, c.checkStall(time.Now().Add(maxStall)), "it may never open the channel")
	require.NoError(t, c.send([]byte("x")))
	require.Zero(t, c.backlog())
	w := &fakeChannel{err: errors.New("closed")}
	c.opened(w)
	require.ErrorIs(t, c.send([]byte("x")), ErrClosed)
	w.buffered, w.err = maxReliableBuffer, nil
	require.NoError(t, c.send([]byte("x")))
	require.NoError(t, c.checkStall(c.movedAt.Add(maxStall-1)))
	require.ErrorIs(t, c.checkStall(c.movedAt.Add(maxStall)), ErrSlowReader)

	l := s.newOutChannel(false)
	require.NoError(t, l.send([]byte("x")), "dropped: not open")
	w = &fakeChannel{buffered: maxLossyBuffer + 1}
	l.opened(w)
	require.NoError(t, l.send([]byte("x")), "dropped: full")
	require.Zero(t, w.sent)
	l.close()
	require.ErrorIs(t, l.send(nil), ErrClosed)
}

type fakeChannel struct {
	sent     int
	buffered uint64
	err      error
}

func (f *fakeChannel) Send([]byte) error      { f.sent++; return f.err }
func (f *fakeChannel) BufferedAmount() uint64 { return f.buffered }

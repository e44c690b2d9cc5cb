package test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/test/support/testbubble"
	"github.com/meridian-sfu/meridian/test/support/testbubble/pionnet"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

const (
	chunkBytes = 15_000 // of a data stream, as the SDKs cut it
	fileChunks = 1001
)

// readAt makes the client read one chunk at a time, at that many Mbit/s.
func (c *dataClient) readAt(mbit int) {
	gate, done := make(chan struct{}), make(chan struct{})
	c.note(func() { c.gate = gate })
	c.t.Cleanup(func() { close(done) })
	go func() {
		defer close(gate)
		for {
			time.Sleep(time.Duration(chunkBytes*8/mbit) * time.Microsecond)
			select {
			case gate <- struct{}{}:
			case <-done:
				return
			}
		}
	}()
}

func (c *dataClient) messages() (n int) {
	c.note(func() { n = len(c.got["_reliable"]) })
	return n
}

// Slow readers on the sender's node and on another get a whole file, and the others do not wait for them.
func TestSlowReadersGetEverything(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		near, far := nodes[0], nodes[1]
		sender, readers := dataRoom(t, "files", near, far, near, far, near, far)
		for i, mbit := range []int{4, 4, 1, 1} {
			readers[i+1].readAt(mbit)
		}
		sender.sendNumbered(0, fileChunks, chunkBytes)
		require.NoError(t, readers[0].readsUpTo(fileChunks))
		require.Less(t, readers[1].messages(), fileChunks/2, "a fast reader has waited for a slow one")
		for _, c := range readers[1:] {
			require.NoError(t, c.readsUpTo(fileChunks))
		}
	})
}

// A sender keeps to the pace of its only reader, so a file of any size arrives, and what follows it does not wait long.
func TestSenderKeepsToItsOnlyReader(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		for _, at := range nodes {
			sender, readers := dataRoom(t, string(at.cfg.ID), nodes[0], at)
			readers[0].readAt(4)
			sender.sendNumbered(0, fileChunks, chunkBytes)
			sender.eventually("has sent all", func() bool { return sender.up["_reliable"].BufferedAmount() == 0 })
			require.Greater(t, readers[0].messages(), fileChunks/2, "at %s", at.cfg.ID)
			require.NoError(t, readers[0].readsUpTo(fileChunks))
		}
	})
}

// A file that is larger than any backlog reaches a slow reader beside a fast one.
func TestSenderWaitsForReaderThatIsFarBehind(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		sender, readers := dataRoom(t, "files", nodes[0], nodes[0], nodes[1])
		const chunks = 2500
		readers[1].readAt(4)
		sender.sendNumbered(0, chunks, chunkBytes)
		for _, c := range readers {
			require.NoError(t, c.readsUpTo(chunks))
		}
	})
}

// What the link to another node cannot carry is not lost silently. Those to whom it was not addressed stay.
func TestReaderBehindFullLinkIsDisconnected(t *testing.T) {
	testneed.WithoutRace(t)
	inVirtualTime(t, func(t *testing.T) {
		nodes := startMesh(t, "us-east", "eu-west")
		sender, readers := dataRoom(t, "files", nodes[0], nodes[1])
		_, others := dataRoom(t, "chat", nodes[0], nodes[1])
		restore := slowLink(t, nodes[0], nodes[1], 500_000)
		sender.sendNumbered(0, fileChunks, chunkBytes)
		sender.eventually("has sent all", func() bool { return sender.up["_reliable"].BufferedAmount() == 0 })
		restore()
		time.Sleep(10 * time.Second)
		require.ErrorContains(t, readers[0].readsUpTo(fileChunks), "lost between two nodes")
		require.NoError(t, others[0].dismissal())
	})
}

// slowLink limits the bits per second from one node to another.
func slowLink(t *testing.T, from, to *testNode, rate int64) (restore func()) {
	set := func(link testnet.Link) {
		require.NoError(t, testbubble.Switch(t).Set(from.cfg.Host.Addr(), to.cfg.Host.Addr(), link))
	}
	set(testnet.Link{Delay: pionnet.Link.Delay, Rate: rate})
	return func() { set(pionnet.Link) }
}

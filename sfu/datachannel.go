package sfu

import (
	"sync"
	"time"

	"github.com/pion/webrtc/v4"
)

// Labels of the data channels, as LiveKit's client SDKs expect them.
const (
	labelReliable = "_reliable"
	labelLossy    = "_lossy"

	// LabelDataTracks labels the channel for packets of data tracks. It is unordered, without retransmissions.
	LabelDataTracks = "_data_track"
)

// Bounds of the data channels, for each channel.
const (
	maxMessageBytes = 65535 // announced to clients as the maximum message size
	maxLossyBuffer  = 128 << 10

	// Pion copies what it sends. So reliable messages beyond maxReliableBuffer wait in outChannel, where all
	// recipients of a message share its memory.
	maxReliableBuffer = 2 << 20
	maxBacklog        = 32 << 20    // in Pion and waiting
	waitingOverhead   = 32          // bytes that a waiting message takes beside its own
	maxStall          = time.Minute // for which messages wait for a client that takes none
)

// dataWriter is the part of Pion's data channel that is used here.
type dataWriter interface {
	Send([]byte) error
	BufferedAmount() uint64
}

// outChannel sends messages to the client over one data channel. A reliable one skips none: when it cannot
// keep a message, it fails for good. It is safe for concurrent use.
type outChannel struct {
	metrics  *metrics
	backlogs *backlogs
	reliable bool

	mu       sync.Mutex // held while writing, to keep messages in order; Pion only buffers, so writes do not block
	willOpen bool       // guarded by mu; the channel is open or will be
	dc       dataWriter // guarded by mu; nil until open
	waiting  [][]byte   // guarded by mu; reliable messages for which dc has no space yet
	bytes    int        // guarded by mu; of waiting, with waitingOverhead
	movedAt  time.Time  // guarded by mu; when the oldest of waiting became the next to be written
	err      error      // guarded by mu; ErrClosed or ErrSlowReader once the channel takes no more messages
}

func (s *SFU) newOutChannel(reliable bool) *outChannel {
	return &outChannel{metrics: s.metrics, backlogs: &s.backlogs, reliable: reliable}
}

func (c *outChannel) send(payload []byte) error {
	if len(payload) > maxMessageBytes {
		return ErrDataTooLarge
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.err != nil:
		return c.err
	case !c.reliable && (c.dc == nil || c.dc.BufferedAmount() > maxLossyBuffer):
		c.metrics.drops[dropDataLossy].Inc()
		return nil
	case !c.reliable:
		return c.write(payload)
	case c.dc == nil && !c.willOpen:
		return nil
	case len(c.waiting) == 0 && c.dc != nil && c.dc.BufferedAmount() < maxReliableBuffer:
		return c.write(payload)
	case c.backlogLocked()+len(payload) > maxBacklog || !c.backlogs.hold(payload, c.bytes):
		c.dropWaiting(dropDataFull, ErrSlowReader)
		return c.err
	}
	if len(c.waiting) == 0 {
		c.movedAt = time.Now()
	}
	c.waiting, c.bytes = append(c.waiting, payload), c.bytes+len(payload)+waitingOverhead
	return c.flushLocked()
}

// flush passes waiting messages to the data channel while that has space.
func (c *outChannel) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.flushLocked() // the next send reports it
}

func (c *outChannel) flushLocked() error {
	for len(c.waiting) > 0 && c.dc != nil && c.dc.BufferedAmount() < maxReliableBuffer {
		if err := c.write(c.waiting[0]); err != nil {
			return err
		}
		c.bytes, c.movedAt = c.bytes-len(c.waiting[0])-waitingOverhead, time.Now()
		c.backlogs.release(c.waiting[:1], len(c.waiting) == 1)
		c.waiting[0], c.waiting = nil, c.waiting[1:]
	}
	return nil
}

// dropWaiting counts and drops the waiting messages, and sets the error of later sends. The caller holds mu.
func (c *outChannel) dropWaiting(reason string, err error) {
	c.metrics.drops[reason].Add(float64(len(c.waiting)))
	c.backlogs.release(c.waiting, true)
	c.waiting, c.bytes, c.err = nil, 0, err
}

// checkStall returns ErrSlowReader if the client has taken nothing for maxStall. A client that only publishes may never
// open the channel, and then merely ceases to be a recipient.
func (c *outChannel) checkStall(now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.flushLocked() // Pion calls flush only after a megabyte.
	switch {
	case len(c.waiting) == 0 || now.Sub(c.movedAt) < maxStall:
		return nil
	case c.dc == nil:
		c.willOpen = false
		c.dropWaiting(dropDataUnopened, nil)
	default:
		c.dropWaiting(dropDataFull, ErrSlowReader)
	}
	return c.err
}

// backlog returns the bytes the client has not taken yet.
func (c *outChannel) backlog() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.backlogLocked()
}

func (c *outChannel) backlogLocked() int {
	if c.dc == nil {
		return c.bytes
	}
	return c.bytes + int(c.dc.BufferedAmount()) // #nosec G115 -- some megabytes
}

// noteWillOpen announces that the channel will open.
func (c *outChannel) noteWillOpen() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.willOpen = true
}

// write sends a message. The caller holds mu.
func (c *outChannel) write(payload []byte) error {
	if err := c.dc.Send(payload); err != nil {
		return ErrClosed // the connection is closing
	}
	c.metrics.dataOut.Inc()
	return nil
}

// opened sets the open data channel, and sends the messages that waited for it.
func (c *outChannel) opened(dc dataWriter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.dc = dc
		_ = c.flushLocked() // the next send reports it
	}
}

func (c *outChannel) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.backlogs.release(c.waiting, true)
	c.err, c.dc, c.waiting, c.bytes = ErrClosed, nil, nil, 0
}

// createChannels creates the data channels on the subscriber connection.
func (e *Endpoint) createChannels(c *connection) error {
	e.reliable.noteWillOpen()
	ordered, unordered, once := true, false, uint16(0) // no retransmissions
	for i, x := range []struct {
		label string
		init  webrtc.DataChannelInit
	}{
		{labelReliable, webrtc.DataChannelInit{Ordered: &ordered}},
		{labelLossy, webrtc.DataChannelInit{Ordered: &unordered, MaxRetransmits: &once}},
		{LabelDataTracks, webrtc.DataChannelInit{Ordered: &unordered, MaxRetransmits: &once}},
	} {
		if e.offers.former.sections != nil {
			// The client has them from its former node. That was the DTLS server, which numbers its channels 1, 3, 5 (RFC 8832 §6).
			x.init.Negotiated, x.init.ID = new(true), new(uint16(2*i+1)) // #nosec G115 -- there are three
		}
		dc, err := c.pc.CreateDataChannel(x.label, &x.init)
		if err != nil {
			return err
		}
		e.useChannel(dc)
		e.receiveData(dc)
	}
	return nil
}

// useChannel sends on a channel with a known label once it is open. Pion's goroutines call it.
func (e *Endpoint) useChannel(dc *webrtc.DataChannel) {
	var c *outChannel
	switch dc.Label() {
	case labelReliable:
		c = e.reliable
		dc.SetBufferedAmountLowThreshold(maxReliableBuffer / 2)
		dc.OnBufferedAmountLow(c.flush)
	case labelLossy:
		c = e.lossy
	case LabelDataTracks:
		c = e.tracks
	default:
		return
	}
	dc.OnOpen(func() { c.opened(dc) })
}

// receiveData passes the messages of a channel to the Handler. A Handler that blocks stops the reading of this channel,
// and so exerts back-pressure on the client.
func (e *Endpoint) receiveData(dc *webrtc.DataChannel) {
	label := dc.Label()
	dc.OnMessage(func(m webrtc.DataChannelMessage) {
		if e.ctx.Err() != nil {
			return
		}
		e.sfu.metrics.dataIn.Inc()
		e.h.Data(label == labelReliable, label, m.Data)
	})
}

package meshnet

import (
	"errors"
	"fmt"
	"net/netip"
	"time"
)

// Send encrypts b into the current batch. The batch is sent when it is full, on Flush, or as soon as the processor is idle, so that
// a burst of packets shares a batch. Send copies b and never blocks. It returns ErrDatagramTooLarge if b exceeds MaxDatagramBytes,
// ErrExhausted, or the error that ended the connection. Packets the socket does not accept are lost and counted.
func (d *Direct) Send(b []byte) error {
	if err := d.Gather(b); err != nil {
		return err
	}
	d.flushSoon()
	return nil
}

// flushSoon has flushPauses send the batch.
func (d *Direct) flushSoon() {
	select {
	case d.pause <- struct{}{}:
	default:
	}
}

// Gather is like Send, but the caller must call Flush to send a batch that is not full.
func (d *Direct) Gather(b []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sealLocked(kindMedia, b)
}

// SendBatch encrypts all of bs and flushes. It stops at the first error, which is one of Send or Flush.
func (d *Direct) SendBatch(bs [][]byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, b := range bs {
		if err := d.sealLocked(kindMedia, b); err != nil {
			_ = d.flushLocked() // an error of earlier packets is not this caller's
			return err
		}
	}
	return d.flushLocked()
}

// Flush sends the current batch. It returns an error if packets were lost because the socket did not accept them. Other goroutines
// can add packets during the system call. If one of them calls Flush, it does not wait: its packets follow when the call is over.
func (d *Direct) Flush() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.batch.n == 0 {
		return nil
	}
	if d.writing {
		d.overdue = true
		return nil
	}
	full, to := d.batch, d.to
	d.batch, d.spare, d.writing = d.spare, batch{}, true
	d.mu.Unlock()
	err := d.write(&full, to)
	d.mu.Lock()
	switch {
	case d.ended:
	case d.batch.buf == nil:
		d.batch = full
	default:
		d.spare = full
	}
	if d.overdue {
		d.flushSoon()
	}
	d.writing, d.overdue = false, false
	d.written.Broadcast()
	return err
}

// flushPauses sends packets left in the batch by Send or Flush, and probes the maximum packet size. It ends with the session.
func (d *Direct) flushPauses() {
	size := time.NewTimer(sizeFirst)
	defer size.Stop()
	for {
		select {
		case now := <-size.C:
			size.Reset(d.askSizes(now))
		case <-d.pause:
			_ = d.Flush() // losses are counted
		case <-d.queue.done:
			return
		}
	}
}

// sealLocked encrypts a packet into the batch.
func (d *Direct) sealLocked(k kind, b []byte) error {
	size := len(b) + directOverhead
	if !d.batch.fits(size) {
		_ = d.flushLocked() // losses are counted
	}
	if d.ended {
		return d.closedErr()
	}
	if limit := d.maxBytes.Load(); k == kindMedia && int64(len(b)) > limit {
		return fmt.Errorf("meshnet: %w: %d bytes, at most %d", ErrDatagramTooLarge, len(b), limit)
	}
	if d.next > maxPacketNumber {
		return fmt.Errorf("meshnet: %w", ErrExhausted)
	}
	p := directPacket{kind: k, session: d.sendID, number: d.next}
	c := d.keys.at(d.next, d.next)
	if c == nil {
		return errors.New("meshnet: no media key")
	}
	d.batch.allocate()
	d.batch.buf = c.seal(d.batch.buf, p, b)
	d.next++
	d.batch.grew(size)
	return nil
}

// flushLocked sends the batch and leaves it empty. It releases mu while it waits for a Flush that is writing earlier packets.
func (d *Direct) flushLocked() error {
	for d.writing {
		d.written.Wait()
	}
	if d.batch.n == 0 {
		return nil
	}
	return d.write(&d.batch, d.to)
}

// write sends a batch that is not empty, counts its packets and empties it.
func (d *Direct) write(b *batch, to netip.AddrPort) error {
	n, bytes := b.n, len(b.buf)
	sent, err := d.socket.writeRuns(to, d.local, b.buf, b.runs)
	b.reset()
	d.stats.packetsSent.Add(uint64(sent))
	d.stats.bytesSent.Add(uint64(bytes * sent / n)) // exact unless packets were lost
	if sent < n {
		d.stats.sendLost.Add(uint64(n - sent))
		reason := reasonOther
		if errors.Is(err, errSocketFull) {
			reason = reasonFull
		}
		d.metrics.unsent.WithLabelValues(reason).Add(float64(n - sent))
	}
	if err != nil {
		return fmt.Errorf("meshnet: send media to %s: %w", d.conn.peer, err)
	}
	return nil
}

package broadcast

import (
	"bufio"
	"context"
	"fmt"
	"net/url"
	"time"

	srt "github.com/datarhei/gosrt"

	"github.com/meridian-sfu/meridian/internal/streamurl"
)

// SRT calls a listener at srt://host:port and sends it MPEG-TS until the source ends. CheckSRT lists the options of the URL.
func SRT(ctx context.Context, s Stream) error { return send(ctx, s, dialSRT) }

// CheckSRT returns the problem of an SRT URL, without its secrets. The options are streamid, passphrase, pbkeylen, and latency in
// milliseconds; mode, transtype and pkt_size may say what holds anyway.
func CheckSRT(u *url.URL) error {
	_, err := streamurl.SRTConfig(u)
	return err
}

type srtConnection struct {
	conn   srt.Conn
	buffer *bufio.Writer
	mux    func(Packet) error
	linger time.Duration
}

func dialSRT(ctx context.Context, u *url.URL, s Stream, _ Packet) (connection, error) {
	config, err := streamurl.SRTConfig(u)
	if err != nil {
		return nil, err
	}
	conn, err := streamurl.DialSRT(ctx, s.guard(), u, config)
	if err != nil {
		return nil, err
	}
	var stats srt.Statistics
	conn.Stats(&stats)
	c := &srtConnection{conn: conn, buffer: bufio.NewWriterSize(conn, int(config.PayloadSize))}
	c.linger = min(time.Duration(stats.Instantaneous.MsSendTsbPdDelay)*time.Millisecond, streamurl.MaxSRTLatency) + 500*time.Millisecond // #nosec G115 -- 16 bits on the wire
	if c.mux, err = MPEGTS(c.buffer, s); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return c, nil
}

func (c *srtConnection) write(p Packet) error {
	err := c.mux(p)
	if err == nil {
		err = c.buffer.Flush()
	}
	if err != nil {
		c.linger = 0
		return fmt.Errorf("the connection was lost: %w", err)
	}
	return nil
}

// close waits for the listener's latency first: a listener drops what it has not played when the connection ends.
func (c *srtConnection) close() {
	time.Sleep(c.linger)
	_ = c.conn.Close()
}

package streamurl

import (
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	srt "github.com/datarhei/gosrt"

	"github.com/meridian-sfu/meridian/internal/dialguard"
)

const (
	relayBufferBytes = 2 << 20
	// relayLinger lets the last packets of a connection out.
	relayLinger = 500 * time.Millisecond
)

// DialSRT calls the listener of a URL. End the connection with CloseSRT.
//
// gosrt v0.11.0 opens its socket itself, and panics on a goroutine of its own at a handshake whose length is no multiple of four.
// So it talks to a relay on the loopback interface, which dials through the guard and drops such packets.
func DialSRT(ctx context.Context, guard dialguard.Guard, u *url.URL, config srt.Config) (srt.Conn, error) {
	remote, err := guard.Dialer(0).DialContext(ctx, "udp", u.Host)
	if err != nil {
		return nil, err
	}
	local, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, errors.Join(err, remote.Close())
	}
	r := &srtRelay{local: local, remote: remote.(*net.UDPConn)}
	_, _ = r.local.SetReadBuffer(relayBufferBytes), r.remote.SetReadBuffer(relayBufferBytes)
	go r.outward()
	go r.inward()
	if r.Conn, err = srt.Dial("srt", local.LocalAddr().String(), config); err != nil {
		r.stop()
		return nil, err
	}
	return r, nil
}

// CloseSRT also ends the library's goroutine that reads the socket. That one holds on to the connection's buffers until a call takes its
// last error, which Close does only if the error is there already.
func CloseSRT(conn srt.Conn) {
	_ = conn.Close()
	for range 50 {
		time.Sleep(10 * time.Millisecond)
		if _, err := conn.Write(nil); errors.Is(err, srt.ErrClientClosed) {
			return
		}
	}
}

type srtRelay struct {
	srt.Conn
	local, remote *net.UDPConn
	library       atomic.Pointer[net.UDPAddr] // the first sender to local
}

func (r *srtRelay) Close() error {
	defer func() { _ = r.local.SetReadDeadline(time.Now().Add(relayLinger)) }()
	return r.Conn.Close()
}

// stop also passes on a closed port of the listener, which the library then sees of the relay.
func (r *srtRelay) stop() { _, _ = r.local.Close(), r.remote.Close() }

func (r *srtRelay) outward() {
	defer r.stop()
	for b := make([]byte, srt.MAX_MSS_SIZE); ; {
		n, from, err := r.local.ReadFromUDP(b)
		if err == nil && (r.library.CompareAndSwap(nil, from) || from.AddrPort() == r.library.Load().AddrPort()) {
			_, err = r.remote.Write(b[:n])
		}
		if errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ECONNREFUSED) {
			return
		}
	}
}

func (r *srtRelay) inward() {
	defer r.stop()
	const typeOffset, induction = 16 + 20, "\x00\x00\x00\x01"
	concluded := false
	for b := make([]byte, srt.MAX_MSS_SIZE); ; {
		n, err := r.remote.Read(b)
		if err != nil {
			return
		}
		if n >= 2 && b[0] == 0x80 && b[1] == 0 { // A handshake after the last would block the library's reader.
			if concluded || n%4 != 0 || n < typeOffset+4 {
				continue
			}
			concluded = string(b[typeOffset:typeOffset+4]) != induction
		}
		if to := r.library.Load(); to != nil {
			_, _ = r.local.WriteToUDP(b[:n], to)
		}
	}
}

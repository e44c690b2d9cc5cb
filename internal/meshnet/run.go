package meshnet

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
)

// Run serves peers until ctx ends. Then it closes every connection and the socket, and returns after the last handler. It returns
// nil if ctx ended. It may be called only once.
func (n *Network) Run(ctx context.Context) error {
	n.mu.Lock()
	if n.state != stateNew {
		n.mu.Unlock()
		return fmt.Errorf("%w: Run may be called once", ErrClosed)
	}
	n.state = stateRunning
	alpns := make([]string, 0, len(n.handlers))
	for a := range n.handlers {
		alpns = append(n.offer(a), alpns...) // TLS selects the first protocol that both sides support
	}
	n.mu.Unlock()
	defer n.shutdown()

	ln, err := n.transport.Listen(&tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return n.tlsConfigFor(hello, alpns), nil
	}}, n.cfg.quietQUIC())
	if err != nil {
		return fmt.Errorf("meshnet: listen: %w", err)
	}
	defer context.AfterFunc(ctx, n.cancel)()
	n.wg.Go(n.countStray)
	n.wg.Go(n.closeUnanswered)
	for {
		qc, err := ln.Accept(n.ctx)
		if err != nil {
			_ = ln.Close()
			if n.ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("meshnet: accept: %w", err)
		}
		if ALPN(qc.ConnectionState().TLS.NegotiatedProtocol) == ALPNJoin {
			n.admit(qc)
			continue
		}
		c, err := n.wrap(qc, dirIn)
		if err != nil {
			n.log.Warn("mesh connection refused", "err", err)
			continue
		}
		h := n.handlers[c.alpn] // exists, because the handshake selected among the registered ones
		n.wg.Go(func() { h(c) })
	}
}

// tlsConfigFor selects the TLS configuration for a client. Joining nodes need no certificate, but can use no protocol other than ALPNJoin.
func (n *Network) tlsConfigFor(hello *tls.ClientHelloInfo, alpns []string) *tls.Config {
	id := n.identity.Load()
	if n.join != nil && slices.Equal(hello.SupportedProtos, []string{string(ALPNJoin)}) {
		return id.joinTLS()
	}
	if !slices.ContainsFunc(hello.SupportedProtos, func(p string) bool { return slices.Contains(alpns, p) }) {
		n.refused(ErrALPN)
	}
	return id.serverTLS(alpns, n.refused)
}

// Close ends a network whose Run was never called. While Run runs, Close makes it return. It is idempotent.
func (n *Network) Close() error {
	n.mu.Lock()
	running := n.state == stateRunning
	if !running {
		n.state = stateClosed
	}
	n.mu.Unlock()
	n.cancel()
	if !running {
		n.shutdown()
	}
	return nil
}

func (n *Network) shutdown() {
	n.mu.Lock() // orders this against spawn: no goroutine is added once Wait has begun
	n.cancel()
	n.mu.Unlock()
	for _, c := range n.conns.snapshot() {
		_ = c.Close(CodeShutdown, "node stops")
	}
	_ = n.transport.Close()
	_ = n.pc.Close()
	n.wg.Wait()
	n.mu.Lock()
	n.state = stateClosed
	n.mu.Unlock()
}

// refused counts a peer whose handshake this node rejected.
func (n *Network) refused(err error) {
	n.metrics.failures.WithLabelValues(dirIn, failureReason(err)).Inc()
	n.log.Debug("mesh handshake refused", "err", err)
}

// countStray reads packets that are not QUIC, counts and drops them.
func (n *Network) countStray() {
	var b [1]byte
	for {
		_, _, err := n.transport.ReadNonQUICPacket(n.ctx, b[:])
		if err != nil {
			if n.ctx.Err() == nil && !errors.Is(err, context.Canceled) {
				n.log.Debug("stray packet reader ended", "err", err)
			}
			return
		}
		n.metrics.stray.WithLabelValues(strayNotQUIC).Inc()
	}
}

// spawn starts f in a goroutine that Run waits for. It returns false if the network is already closed.
func (n *Network) spawn(f func()) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ctx.Err() != nil {
		return false
	}
	n.wg.Go(f)
	return true
}

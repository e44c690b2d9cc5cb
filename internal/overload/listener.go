package overload

import "net"

// acceptBatch is the number of connections that are accepted between two probes.
const acceptBatch = 32

// Listen returns a listener that leaves a burst of connections in the kernel's backlog, and takes them in batches. Even a refusal costs a handshake,
// and thousands of those in the run queue would delay Raft past its timeouts. One goroutine calls Accept.
func Listen(l net.Listener) (net.Listener, error) {
	p, err := NewPoller()
	if err != nil {
		return nil, err
	}
	return &listener{Listener: l, poller: p}, nil
}

type listener struct {
	net.Listener
	poller   *Poller
	accepted uint
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	if l.accepted++; l.accepted%acceptBatch == 0 {
		l.poller.Probe()
	}
	return l.Listener.Accept()
}

// Close implements net.Listener.
func (l *listener) Close() error {
	l.poller.Close()
	return l.Listener.Close()
}

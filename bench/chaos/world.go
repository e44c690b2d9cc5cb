package chaos

import (
	"context"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/meridian-sfu/meridian/bench/chaos/internal/sim"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/internal/osprocess"
)

// processWorld runs the nodes of a random run as processes, each in a network namespace.
type processWorld struct {
	RandomConfig
	stage *stage.Stage
	dir   string
	fixed []netip.Addr
}

var _ sim.World = (*processWorld)(nil)

func (w *processWorld) Start(m Machine) (sim.Process, error) {
	command, err := w.Setup(w.dir, m, w.Addr(m.Slot).Addr(), w.fixed)
	if err != nil {
		return nil, err
	}
	program, err := w.stage.Start(nodeHost(m.Slot), string(m.ID), logged(w.Logs, string(m.ID), command), func([]byte) {})
	return process{program}, err
}

func (w *processWorld) Addr(slot int) netip.AddrPort {
	return netip.AddrPortFrom(w.stage.Net.Host(nodeHost(slot)).Addr(), Port)
}

func (w *processWorld) SetLink(from, to int, l testnet.Link) error {
	return w.stage.Net.Set(nodeHost(from), nodeHost(to), l)
}

func (w *processWorld) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return w.stage.Net.Host(appHost).DialContext(ctx, network, address)
}

func (w *processWorld) ListenTCP() (net.Listener, error) {
	return w.stage.Net.Host(appHost).ListenTCP(0)
}

func (w *processWorld) ListenUDP() (net.PacketConn, error) {
	return w.stage.Net.Host(appHost).ListenUDP(0)
}

// process is a node of a processWorld. A signal fails only if it has ended, which the checker notices.
type process struct{ *stage.Program }

func (p process) Kill() {
	_ = p.Signal(syscall.SIGKILL)
	<-p.Done()
}

func (p process) Freeze(save func()) {
	p.Pause()
	defer p.Resume()
	time.Sleep(50 * time.Millisecond) // for all threads to stop
	save()
}

func (p process) Pause()     { _ = osprocess.Pause(p.PID(), true) }
func (p process) Resume()    { _ = osprocess.Pause(p.PID(), false) }
func (p process) Terminate() { _ = p.Signal(syscall.SIGTERM) }

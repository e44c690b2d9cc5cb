package floor

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/internal/media/srtp"
	"github.com/meridian-sfu/meridian/internal/media/udpbatch"
	"github.com/meridian-sfu/meridian/internal/wait"
)

// feedback stands for the RTCP of a subscriber, which any server has to receive and decrypt.
var feedback = load.Stream{Period: 50 * time.Millisecond, Packets: 1, Bytes: 16}

// Load sends a scenario's packets to a server on this machine, and returns its cost. Every subscriber gets the highest encodings of its room.
func Load(ctx context.Context, at netip.AddrPort, sc load.Scenario) (load.Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	var received atomic.Uint64
	for i := range sc.Subscribers + sc.Publishers {
		c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at))
		if err != nil {
			return load.Result{}, err
		}
		context.AfterFunc(ctx, func() { _ = c.Close() })
		if i < sc.Subscribers {
			wg.Go(func() { subscribe(c, i%sc.Rooms, &received) })
			ssrc := uint32(i % sc.Rooms << 16) // #nosec G115 -- at most 10,000 clients
			wg.Go(func() {
				publish(ctx, c, ssrc, feedback, feedback.Period*time.Duration(i)/time.Duration(sc.Subscribers))
			})
			continue
		}
		p := i - sc.Subscribers
		for j, s := range sc.Streams() {
			ssrc := uint32(p%sc.Rooms<<16 | (p/sc.Rooms*4+j)<<1) // #nosec G115 -- at most 10,000 clients
			if s.Highest {
				ssrc |= 1
			}
			wg.Go(func() { publish(ctx, c, ssrc, s, s.Period*time.Duration(p)/time.Duration(sc.Publishers)) })
		}
	}
	wait.For(ctx, sc.Warmup)
	before, used, began := received.Load(), load.ReadUsage(sc.ServerPIDs), time.Now()
	wait.For(ctx, sc.Duration)
	packets, cpu, seconds := received.Load()-before, load.ReadUsage(sc.ServerPIDs).CPU-used.CPU, time.Since(began).Seconds()
	if packets == 0 {
		return load.Result{}, errors.New("floor: nothing was forwarded: start 'meridian bench floor' at that address")
	}
	r := load.Result{
		Media: sc.Media, Rooms: sc.Rooms, Publishers: sc.Publishers, Subscribers: sc.Subscribers, SubscribersConnected: sc.Subscribers, Duration: seconds,
		ForwardedPackets: packets, PacketsPerSecond: uint64(float64(packets) / seconds),
	}
	if len(sc.ServerPIDs) > 0 {
		r.CPUPerPacket, r.CPUCores = new(float64(cpu.Microseconds())/float64(packets)), new(cpu.Seconds()/seconds)
	}
	return r, ctx.Err()
}

// subscribe counts packets until c is closed.
func subscribe(c *net.UDPConn, room int, received *atomic.Uint64) {
	r, err := udpbatch.NewReader(c)
	if err == nil {
		_, err = c.Write(binary.BigEndian.AppendUint16(nil, uint16(room))) // #nosec G115 -- at most 10,000 clients
	}
	for err == nil {
		var n int
		n, err = r.Read()
		for i := range n {
			for run := r.Run(i); run.Next() != nil; {
				received.Add(1)
			}
		}
	}
}

func publish(ctx context.Context, c *net.UDPConn, ssrc uint32, s load.Stream, offset time.Duration) {
	sealer, plain := srtp.NewSealer(key()), make([]byte, headerBytes+s.Bytes)
	binary.BigEndian.PutUint32(plain[8:], ssrc)
	var scratch srtp.Scratch
	var sealed []byte
	var number uint16
	for due := time.Now().Add(offset); wait.For(ctx, time.Until(due)); due = due.Add(s.Period) {
		for range s.Packets {
			number++
			binary.BigEndian.PutUint16(plain[2:], number)
			sealed = sealer.Append(sealed[:0], plain[:headerBytes], plain[headerBytes:], &scratch, ssrc, uint64(number))
			_, _ = c.Write(sealed) // Subscribers count what arrives.
		}
	}
}

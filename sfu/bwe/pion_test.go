package bwe

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/gcc"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
)

// pionGCC is Pion's estimator (interceptor/pkg/gcc) with the methods of Estimator. It has goroutines and reads the
// clock, so it runs in a synctest bubble. It does not probe and ignores Wish. Its pacer sends at 1.5 times the
// estimate.
type pionGCC struct {
	t   *testing.T
	e   *gcc.SendSideBWE
	out interceptor.RTPWriter
}

func newPionGCC(t *testing.T) *pionGCC {
	cfg := DefaultConfig()
	e, err := gcc.NewSendSideBWE(gcc.SendSideBWEInitialBitrate(int(cfg.Start)), gcc.SendSideBWEMinBitrate(int(cfg.Floor)),
		gcc.SendSideBWEMaxBitrate(int(cfg.Ceiling)), gcc.SendSideBWEPacer(gcc.NewNoOpPacer()))
	if err != nil {
		t.Fatal(err)
	}
	p := &pionGCC{t: t, e: e}
	p.out = e.AddStream(&interceptor.StreamInfo{SSRC: 1, RTPHeaderExtensions: []interceptor.RTPHeaderExtension{
		{URI: "http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01", ID: 1},
	}}, interceptor.RTPWriterFunc(func(_ *rtp.Header, b []byte, _ interceptor.Attributes) (int, error) { return len(b), nil }))
	return p
}

func (p *pionGCC) Sent(n uint64, bytes int, _ time.Duration, _ uint8) {
	h := &rtp.Header{Version: 2, SSRC: 1, SequenceNumber: uint16(n)}
	ext, err := (&rtp.TransportCCExtension{TransportSequence: uint16(n)}).Marshal()
	if err == nil {
		err = h.SetExtension(1, ext)
	}
	if err == nil {
		_, err = p.out.Write(h, make([]byte, max(0, bytes-h.MarshalSize())), nil)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pionGCC) Feedback(raw []byte, _ time.Duration) error {
	packets, err := rtcp.Unmarshal(raw)
	if err != nil {
		return err
	}
	err = p.e.WriteRTCP(packets, nil)
	synctest.Wait()
	return err
}

func (p *pionGCC) Tick(time.Duration)                {}
func (p *pionGCC) Estimate() Bitrate                 { return Bitrate(p.e.GetTargetBitrate()) }
func (p *pionGCC) Pace(time.Duration) Bitrate        { return p.Estimate() * 3 / 2 }
func (p *pionGCC) Wish(Bitrate, time.Duration)       {}
func (p *pionGCC) Probe(time.Duration) (Probe, bool) { return Probe{}, false }

// In the first scenario, more video arrives with this estimator than with Pion's. With -v the test prints the figures of both, and with
// MERIDIAN_BWE_ALL=1 it prints them for all scenarios (bench/README.md has them).
func TestComparedWithPion(t *testing.T) {
	compared := scenarios[:1]
	if os.Getenv("MERIDIAN_BWE_ALL") != "" {
		compared = scenarios
	}
	for i, sc := range compared {
		synctest.Test(t, func(t *testing.T) {
			p, start := newPionGCC(t), time.Now()
			theirs := sc.run(p, 1, func(at time.Duration) { time.Sleep(at - time.Since(start)) })
			if err := p.e.Close(); err != nil {
				t.Error(err)
			}
			ours := sc.run(New(DefaultConfig()), 1, nil)
			for _, x := range sc.expect {
				our, their := ours.figures(x.from, x.to), theirs.figures(x.from, x.to)
				t.Logf("%s, %d to %d s\n  ours: %v\n  Pion: %v", sc.name, x.from, x.to, our, their)
				if i == 0 && our.video <= their.video {
					t.Error("Pion's estimator lets more video arrive")
				}
			}
		})
	}
}

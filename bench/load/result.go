package load

import (
	"maps"
	"slices"
	"time"

	"github.com/meridian-sfu/meridian/internal/osprocess"
	"github.com/meridian-sfu/meridian/internal/stats"
)

// Result holds the measurements of a run. Times are milliseconds, shares are between 0 and 1.
type Result struct {
	URLs        []string `json:"urls"`
	Media       string   `json:"media"`
	Layout      string   `json:"layout"`
	Rooms       int      `json:"rooms"`
	Publishers  int      `json:"publishers"`
	Subscribers int      `json:"subscribers"` // requested number; in a run with joins, the number of joins
	Encodings   int      `json:"encodings"`
	Duration    float64  `json:"duration_s"` // of the measurement

	SubscribersConnected int      `json:"subscribers_connected"` // received media at any time
	SubscribersFailed    int      `json:"subscribers_failed"`
	Failures             []string `json:"failures,omitempty"` // the first few
	// SubscribersUnread is the number of connected subscribers whose media was not read. Forwarded packets and bit rate assume that
	// they received as much as the others; all other values exclude them.
	SubscribersUnread int `json:"subscribers_unread"`

	// Bill covers the whole run, not only the measurement.
	Bill Bill `json:"bill"`

	// Sessions is how many clients have joined that only signal, and RSSPerSession the increase of the servers' memory for each.
	Sessions       int    `json:"sessions,omitempty"`
	SessionsFailed int    `json:"sessions_failed,omitempty"`
	RSSPerSession  *int64 `json:"rss_per_session_bytes,omitempty"`

	// ForwardedPackets is the number of RTP packets that subscribers received during the measurement.
	ForwardedPackets uint64 `json:"forwarded_packets"`
	PacketsPerSecond uint64 `json:"packets_per_second"`
	Bitrate          uint64 `json:"bitrate_bps"` // of all subscribers together
	// Loss is the share of packets that never arrived, by the sequence numbers seen. Repaired is the share of received packets that
	// arrived after newer ones; for video these are retransmissions.
	Loss     float64 `json:"loss"`
	Repaired float64 `json:"repaired"`

	// Feedback is the kind of feedback that subscribers send for the server's bandwidth estimate: "transport-cc", "remb" or "none",
	// as offered by the server.
	Feedback string `json:"feedback"`

	// Complete is the share of the packets of all microphones and highest encodings that subscribers received. It is lower if a
	// server or a layout leaves some out, drops temporal layers or uses smaller pictures. Null in a run with joins and with churn.
	Complete *float64 `json:"complete"`

	// CPUPerPacket is the servers' processor time per forwarded packet in microseconds, CPUCores the same in cores, and RSS their
	// memory at the end in bytes. These values need the servers' PIDs and are null without.
	CPUPerPacket     *float64 `json:"cpu_us_per_packet"`
	CPUCores         *float64 `json:"cpu_cores"`
	RSS              *int64   `json:"rss_bytes"`
	RSSPerSubscriber *int64   `json:"rss_per_subscriber_bytes"` // increase since all publishers were connected

	DelayP50      float64 `json:"delay_p50_ms"` // from the publisher's write to the subscriber's read
	DelayP99      float64 `json:"delay_p99_ms"`
	DelaySamples  uint64  `json:"delay_samples"`
	DelayLeftOut  uint64  `json:"delay_left_out"` // samples of packets that publishers sent in a burst, because the generator itself was late
	DelayByBusy   []Busy  `json:"delay_by_cpu_cores,omitempty"`
	SendLateP99   float64 `json:"send_late_p99_ms"`   // lateness of the publishers, which causes bursts and so delay in any server
	ConnectP50    float64 `json:"connect_p50_ms"`     // from the start of the client to the media connection
	FirstFrameP50 float64 `json:"first_frame_p50_ms"` // from the start of the client to the first complete keyframe; for audio the first packet
	FirstFrameP95 float64 `json:"first_frame_p95_ms"`
	FrameAgeP50   float64 `json:"first_frame_age_p50_ms"` // age of that keyframe, which the server may have cached
	NoFrame       int     `json:"no_frame"`               // connected, but never received a complete keyframe

	Freezes int     `json:"freezes"`
	Frozen  float64 `json:"frozen_ms"` // sum over all subscribers

	// Keyframe requests that reached publishers during the measurement: all, the maximum in any 5 s for one publisher, and for one
	// encoding of one publisher. Simultaneous requests for several encodings count as one. SubscriberRequests is the number of
	// requests made by subscribers.
	KeyframeRequests   int            `json:"keyframe_requests"`
	KeyframeRequests5s int            `json:"keyframe_requests_max_per_5s"`
	EncodingRequests5s int            `json:"keyframe_requests_max_per_5s_and_encoding"`
	SubscriberRequests int            `json:"subscriber_keyframe_requests"`
	ByEncoding         [len(rids)]int `json:"keyframe_requests_by_encoding"` // from the lowest; a request for several encodings counts in each

	// Processor time of the generator per packet in microseconds: in total, including publishers, and of the reading thread alone.
	GeneratorCPU float64 `json:"generator_cpu_us_per_packet"`
	ReaderCPU    float64 `json:"generator_reader_us_per_packet"`

	PerSubscriber []SubscriberResult `json:"per_subscriber,omitempty"`
}

// SubscriberResult holds what a subscriber received during the measurement.
type SubscriberResult struct {
	Name       string  `json:"name"`
	URL        string  `json:"url"`
	Streams    int     `json:"streams"`
	Packets    uint64  `json:"packets"`
	Loss       float64 `json:"loss"`
	Repaired   float64 `json:"repaired"`
	Bitrate    uint64  `json:"bitrate_bps"`
	DelayP50   float64 `json:"delay_p50_ms"`
	DelayP99   float64 `json:"delay_p99_ms"`
	Freezes    int     `json:"freezes"`
	Frozen     float64 `json:"frozen_ms"`
	FirstFrame float64 `json:"first_frame_ms"` // 0 if there was none
}

// mark holds the counters of a stream at some time.
type mark struct {
	received, expected, bytes, repaired uint64
	freezes                             int
	frozen                              time.Duration
}

func (x *stream) mark() mark {
	return mark{x.received, x.expected(), x.bytes, x.repaired, x.freezes, x.frozen}
}

func (m mark) minus(o mark) mark {
	return mark{
		m.received - o.received, m.expected - o.expected, m.bytes - o.bytes, m.repaired - o.repaired, m.freezes - o.freezes, m.frozen - o.frozen,
	}
}

func (m mark) plus(o mark) mark {
	return mark{
		m.received + o.received, m.expected + o.expected, m.bytes + o.bytes, m.repaired + o.repaired, m.freezes + o.freezes, m.frozen + o.frozen,
	}
}

func (m mark) loss() float64 {
	if m.expected == 0 || m.received >= m.expected {
		return 0
	}
	return float64(m.expected-m.received) / float64(m.expected)
}

func (m mark) repairs() float64 {
	if m.received == 0 {
		return 0
	}
	return float64(m.repaired) / float64(m.received)
}

// snapshot holds the resources used so far.
type snapshot struct {
	at        time.Duration
	processes process
	own       time.Duration
	reader    time.Duration
	sent      uint64 // packets of all publishers' microphones and highest encodings
}

func (l *load) snapshot() snapshot {
	s := snapshot{at: l.now(), processes: readProcesses(l.sc.ServerPIDs), own: osprocess.CPUTime(), reader: l.reader.used()}
	for _, p := range l.publishers {
		s.sent += p.sent.Load()
	}
	return s
}

// mark starts the measurement.
func (l *load) mark() snapshot {
	for _, s := range l.all() {
		s.mu.Lock()
		s.marks = s.marks[:0]
		for _, x := range s.streams {
			s.marks = append(s.marks, x.mark())
		}
		s.delays = delays{recent: s.delays.recent[:0]}
		s.mu.Unlock()
	}
	l.jams.begin()
	return l.snapshot()
}

// sample is the delay of a packet sent at a given time.
type sample struct{ sent, took time.Duration }

// settled is the time after which it is certain whether a packet was part of a burst.
const settled = time.Second

// delays are the delays of packets to a subscriber.
type delays struct {
	histogram
	recent  []sample // of the last second, not added to the histogram yet
	leftOut uint64   // number of samples of packets sent in a burst
}

// settle counts the delays of packets sent before the given time.
func (d *delays) settle(before time.Duration, jammed func(sent time.Duration) bool) {
	d.recent = slices.DeleteFunc(d.recent, func(x sample) bool {
		switch {
		case x.sent >= before:
			return false
		case jammed(x.sent):
			d.leftOut++
		default:
			d.add(x.took)
		}
		return true
	})
}

// counted returns what a subscriber received since the start of the measurement. The caller holds its lock.
func (s *subscriber) counted() mark {
	var sum mark
	for i, x := range s.streams {
		m := x.mark()
		if i < len(s.marks) {
			m = m.minus(s.marks[i])
		}
		sum = sum.plus(m)
	}
	return sum
}

// totals returns what all subscribers received since the start of the measurement.
func (l *load) totals() mark {
	var sum mark
	for _, s := range l.all() {
		s.mu.Lock()
		sum = sum.plus(s.counted())
		s.mu.Unlock()
	}
	return sum
}

func (l *load) result(before, after snapshot) Result {
	sc := l.sc
	r := Result{
		URLs: sc.URLs, Media: sc.Media, Layout: sc.Layout, Rooms: sc.Rooms, Publishers: sc.Publishers,
		Subscribers: sc.Subscribers + sc.Joins, Encodings: sc.Encodings, Duration: (after.at - before.at).Seconds(),
	}
	l.mu.Lock()
	r.SubscribersFailed = len(l.failures)
	for _, err := range l.failures[:min(len(l.failures), 5)] {
		r.Failures = append(r.Failures, err.Error())
	}
	live := maps.Clone(l.live)
	l.mu.Unlock()
	var sum mark
	var delays histogram
	var connects, frames, ages []time.Duration
	for _, s := range l.all() {
		s.mu.Lock()
		for _, x := range s.streams {
			if live[s] {
				x.countOpenFreeze(after.at)
			}
		}
		if s.unread {
			r.SubscribersUnread++
			s.mu.Unlock()
			continue
		}
		r.Feedback = s.feedback.String()
		own := s.counted()
		sum = sum.plus(own)
		s.delays.settle(after.at, s.load.jams.hit)
		r.DelayLeftOut += s.delays.leftOut
		delays.merge(&s.delays.histogram)
		connects = append(connects, s.times.connected-s.times.at)
		one := SubscriberResult{
			Name: s.name, URL: s.url, Streams: len(s.streams), Packets: own.received, Loss: own.loss(), Repaired: own.repairs(), Bitrate: perSecond(own.bytes*8, r.Duration),
			DelayP50: ms(s.delays.quantile(0.5)), DelayP99: ms(s.delays.quantile(0.99)), Freezes: own.freezes, Frozen: ms(own.frozen),
		}
		if s.times.frame > 0 {
			frames, ages = append(frames, s.times.frame-s.times.at), append(ages, s.times.frameAge)
			one.FirstFrame = ms(s.times.frame - s.times.at)
		} else {
			r.NoFrame++
		}
		r.SubscriberRequests += s.pictures
		s.mu.Unlock()
		r.PerSubscriber = append(r.PerSubscriber, one)
	}
	read := len(r.PerSubscriber)
	r.SubscribersConnected = read + r.SubscribersUnread
	r.Loss, r.Repaired, r.Freezes, r.Frozen = sum.loss(), sum.repairs(), sum.freezes, ms(sum.frozen)
	if read > 0 {
		sum.received = sum.received * uint64(r.SubscribersConnected) / uint64(read)
		sum.bytes = sum.bytes * uint64(r.SubscribersConnected) / uint64(read)
	}
	r.ForwardedPackets = sum.received
	if all := float64(after.sent-before.sent) / float64(sc.Rooms) * float64(r.SubscribersConnected); all > 0 && sc.Joins == 0 && sc.Churn == 0 {
		complete := float64(sum.received) / all
		r.Complete = &complete
	}
	r.PacketsPerSecond, r.Bitrate = perSecond(sum.received, r.Duration), perSecond(sum.bytes*8, r.Duration)
	r.DelayP50, r.DelayP99, r.DelaySamples = ms(delays.quantile(0.5)), ms(delays.quantile(0.99)), delays.n
	r.SendLateP99 = ms(l.jams.lateness(0.99))
	r.ConnectP50 = ms(stats.Quantile(connects, 0.5))
	r.FirstFrameP50, r.FirstFrameP95 = ms(stats.Quantile(frames, 0.5)), ms(stats.Quantile(frames, 0.95))
	r.FrameAgeP50 = ms(stats.Quantile(ages, 0.5))
	if sum.received > 0 {
		perPacket := func(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) / float64(sum.received) }
		r.GeneratorCPU, r.ReaderCPU = perPacket(after.own-before.own), perPacket(after.reader-before.reader)
		if after.processes.ok && before.processes.ok {
			cpu := after.processes.cpu - before.processes.cpu
			each, cores := perPacket(cpu), cpu.Seconds()/r.Duration
			r.CPUPerPacket, r.CPUCores = &each, &cores
		}
	}
	l.countRequests(&r, before.at)
	return r
}

func (l *load) countRequests(r *Result, since time.Duration) {
	for _, p := range l.publishers {
		p.mu.Lock()
		var all []time.Duration
		var each [len(rids)][]time.Duration
		for _, x := range p.requests {
			if x.at >= since {
				if len(all) == 0 || x.at-all[len(all)-1] > requestSpread {
					all = append(all, x.at)
				}
				each[x.encoding] = append(each[x.encoding], x.at)
			}
		}
		p.mu.Unlock()
		r.KeyframeRequests += len(all)
		r.KeyframeRequests5s = max(r.KeyframeRequests5s, mostRequests(all))
		for i, e := range each {
			r.ByEncoding[i] += len(e)
			r.EncodingRequests5s = max(r.EncodingRequests5s, mostRequests(e))
		}
	}
}

// requestSpread is the maximum time between the processing of one message by the readers of a publisher's encodings.
const requestSpread = 20 * time.Millisecond

// requestWindow is the period over which keyframe requests are counted.
const requestWindow = 5 * time.Second

// mostRequests returns the maximum number of the given times, which must be sorted, in any requestWindow.
func mostRequests(at []time.Duration) int {
	most, first := 0, 0
	for i := range at {
		for at[i]-at[first] >= requestWindow {
			first++
		}
		most = max(most, i-first+1)
	}
	return most
}

// setMemory sets the servers' memory.
func (r *Result) setMemory(empty, published, now process, subscribers int) {
	if !empty.ok || !published.ok || !now.ok || subscribers == 0 {
		return
	}
	rss, each := now.rss, (now.rss-published.rss)/int64(subscribers)
	r.RSS, r.RSSPerSubscriber = &rss, &each
}

func ms(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func perSecond(n uint64, seconds float64) uint64 {
	if seconds <= 0 {
		return 0
	}
	return uint64(float64(n) / seconds)
}

package scenes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/meridian-sfu/meridian/bench/internal/browser"
	"github.com/meridian-sfu/meridian/bench/internal/problems"
	"github.com/meridian-sfu/meridian/bench/lab/testnet"
	"github.com/meridian-sfu/meridian/bench/stage"
	"github.com/meridian-sfu/meridian/bench/wan"
)

const speakerHost = "speaker"

// Voice is a call in which one browser speaks behind a path that loses packets, and another one listens next to the server.
type Voice struct {
	Speaker   []string      // command of the speaking browser; the server's URL, a token and "red" or "" are appended
	RTT       time.Duration // round-trip time of the speaker's path
	Loss      float64       // share of its packets lost on the way to the server, 0 to 0.5
	Burst     float64       // mean number of consecutive lost packets; up to 1 losses are independent
	Redundant bool          // each packet repeats the previous one (RFC 2198)
	Duration  time.Duration // of the measurement, more than 1 s
}

// Heard is the result.
type Heard struct {
	Server    string  `json:"server"`
	Redundant bool    `json:"redundant"`
	Concealed float64 `json:"concealed"` // share of concealed audio
	Kept      float64 `json:"buffer_ms"` // average time that the listener's browser buffered audio
	Sent      int64   `json:"packets"`   // by the speaker, including retransmissions
	Asked     int64   `json:"asked"`     // requested again by the server
	Again     int64   `json:"again"`     // retransmitted
}

// given is the report of the speaker. Counters only increase.
type given struct {
	Packets int64 `json:"packets"`
	Asked   int64 `json:"asked"`
	Again   int64 `json:"again"`
}

// Validate returns all problems of v, joined.
func (v Voice) Validate() error {
	check := problems.List{Prefix: "scenes: "}
	check.Require(len(v.Speaker) > 0, "no command for the speaker")
	check.Require(v.RTT >= 0 && v.RTT <= 2*time.Second, "rtt is %v, must be 0 to 2s", v.RTT)
	check.Require(v.Loss >= 0 && v.Loss <= 0.5, "loss is %g, must be 0 to 0.5", v.Loss)
	check.Require(v.Burst >= 0 && v.Burst <= 100, "burst is %g, must be 0 to 100", v.Burst)
	check.Require(v.Duration > time.Second, "duration is %v, must be more than 1s", v.Duration)
	return check.Err()
}

// Listen measures the voice over one server. It returns the errors of Run.
func (b *Bench) Listen(ctx context.Context, s Server, v Voice, progress Progress) (h *Heard, err error) {
	if err := v.Validate(); err != nil {
		return nil, err
	}
	path := testnet.Link{Delay: v.RTT / 2}
	r, err := b.begin(ctx, s, progress, wan.Both(serverHost, viewerHost, testnet.Link{}), wan.Both(serverHost, speakerHost, path))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	r.progress("speaker")
	token, err := r.token(speaker, true)
	if err != nil {
		return nil, err
	}
	var publisher browser.Browser[given]
	if err := publisher.Start(r.Stage, speakerHost, "the speaker", v.Speaker, r.url, token, redundancy(v.Redundant)); err != nil {
		return nil, err
	}
	if err := r.Until(publisher.Program, publisher.Ready); err != nil {
		return nil, err
	}
	r.progress("listener")
	if err := r.view(); err != nil {
		return nil, err
	}
	path.Loss, path.Burst = v.Loss, v.Burst
	if err := r.Net.Set(speakerHost, serverHost, path); err != nil {
		return nil, err
	}
	if err := r.wait(2 * Settle); err != nil { // buffers grow with the first losses
		return nil, err
	}
	r.progress("measuring")
	before, from := publisher.Latest(), time.Now().UnixMilli()
	if err := r.Wait(v.Duration, r.viewer.Program, publisher.Program); err != nil {
		return nil, err
	}
	after, heard := publisher.Latest(), stage.Window(r.viewer.Messages(), from, time.Now().UnixMilli())
	h = &Heard{
		Server: s.Name, Redundant: v.Redundant, Concealed: concealed(heard),
		Sent: after.Packets - before.Packets, Asked: after.Asked - before.Asked, Again: after.Again - before.Again,
	}
	if played := stage.Since(heard, speaker, "audio", func(s Source) int64 { return s.Played }); played > 0 {
		h.Kept = float64(stage.Since(heard, speaker, "audio", func(s Source) int64 { return s.Kept })) / float64(played)
	}
	return h, nil
}

func redundancy(on bool) string {
	if on {
		return "red"
	}
	return ""
}

// WriteVoices writes the results as Markdown, one line each.
func WriteVoices(w io.Writer, all []*Heard) error {
	if _, err := fmt.Fprint(w, "| server | redundancy | audio concealed | jitter buffer delay | NACKed | retransmitted |\n|---|---|---|---|---|---|\n"); err != nil {
		return err
	}
	for _, h := range all {
		name := map[bool]string{true: "yes", false: "no"}[h.Redundant]
		if _, err := fmt.Fprintf(w, "| %s | %s | %.2f %% | %.0f ms | %d | %d of %d |\n", stage.Label(h.Server), name,
			h.Concealed*100, h.Kept, h.Asked, h.Again, h.Sent); err != nil {
			return err
		}
	}
	return nil
}

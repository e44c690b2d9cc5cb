package compose

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meridian-sfu/meridian/services/recording/compose/broadcast"
	"github.com/meridian-sfu/meridian/services/recording/timeline"
)

// errRemoved ends a stream that got a RemovedAt. It is no failure.
var errRemoved = errors.New("the stream was removed")

var (
	streamSchemes = map[string]Format{"rtmp": RTMP, "rtmps": RTMP, "srt": SRT, "http": WHIP, "https": WHIP, "ws": WebSocket, "wss": WebSocket}
	streamSenders = map[Format]func(context.Context, broadcast.Stream) error{
		RTMP: broadcast.RTMP, SRT: broadcast.SRT, WHIP: broadcast.WHIP, WebSocket: broadcast.WebSocket,
	}
)

// Stream reports whether outputs of this format are sent to a URL, and not stored.
func (f Format) Stream() bool { return streamSenders[f] != nil }

// StreamTo returns the output for a URL, whose scheme gives the format. The error names no secret.
func StreamTo(address string) (Output, error) {
	scheme, _, _ := strings.Cut(address, "://")
	o := Output{Format: streamSchemes[strings.ToLower(scheme)], URL: address}
	if o.Format == "" {
		return o, errors.New("a URL begins with rtmp, rtmps, srt, ws or wss, or for WHIP with http or https")
	}
	return o, o.validateURL()
}

const maxURLBytes = 4096

func (o Output) validateURL() error {
	u, err := url.Parse(o.URL)
	ok := err == nil && u.Hostname() != "" && streamSchemes[u.Scheme] == o.Format
	switch {
	case len(o.URL) > maxURLBytes || len(o.StreamID) > 256:
		return errors.New("the URL is longer than 4096 bytes, or its ID longer than 256")
	case o.Format == RTMP && (!ok || strings.Trim(u.Path, "/") == ""):
		return errors.New("the URL is not of the form rtmp://host/app/key or rtmps://host/app/key")
	case o.Format == RTMP && u.User != nil:
		return errors.New("RTMP has no login by user and password here: use the service's stream key, or put them in the query if it reads them there")
	case o.Format == WHIP && !ok:
		return errors.New("the URL is not of the form https://host/path#token")
	case o.Format == WebSocket && !ok:
		return errors.New("the URL is not of the form wss://host/path or ws://host/path")
	case o.Format == SRT && !ok:
		return errors.New("the URL is not of the form srt://host:port")
	case o.Format == SRT:
		return broadcast.CheckSRT(u)
	}
	return nil
}

func (o Output) removed() bool { return !o.RemovedAt.IsZero() }

// TakesStreams reports whether streams can be added to the job while it runs.
func (j Job) TakesStreams() bool {
	return !j.Verbatim && (j.AwaitsStreams || slices.ContainsFunc(j.Outputs, func(o Output) bool { return o.Format.Stream() }))
}

// followLatest takes the streams that Latest has added or removed into Outputs, and reports whether there
// were any. Outputs and generations only grow, and streams are only removed, so an answer that is out of date
// changes nothing.
func (j *Job) followLatest() (changed bool) {
	if j.Latest == nil || !j.Live {
		return false
	}
	outputs := slices.Clone(j.Outputs)
	for i, o := range j.Latest() {
		switch {
		case !o.Format.Stream():
		case i == len(outputs) && i < MaxListedOutputs:
			outputs, changed = append(outputs, o), true
		case i >= len(outputs) || o.Generation < outputs[i].Generation:
		case o.Generation > outputs[i].Generation || o.removed() && !outputs[i].removed():
			outputs[i], changed = o, true
		}
	}
	j.Outputs = outputs
	return changed
}

// latestOutputs passes the Outputs that another process has sent to a job's Latest.
type latestOutputs struct{ atomic.Pointer[[]Output] }

func (l *latestOutputs) get() []Output {
	if outputs := l.Load(); outputs != nil {
		return *outputs
	}
	return nil
}

func (o *output) stream(ctx context.Context) error {
	s := o.run.streamOf(o.run.codecsOf(o.Output))
	s.URL, s.Source = o.URL, merge(o.sources)
	if p, guarded := o.run.job.policy(); guarded {
		s.MayReach, s.MayProxy = p.Allows, p.Private
	}
	s.Sent = func(bytes int, at time.Duration) {
		o.update(func(r *Result) { r.Size, r.Duration = r.Size+int64(bytes), at })
	}
	s.Redialed = func() { o.update(func(r *Result) { r.Redials, r.RedialedAt = r.Redials+1, time.Now().UTC() }) }
	if next := s.Source; o.run.job.Verbatim {
		s.Source = func(ctx context.Context) (broadcast.Packet, error) {
			p, err := next(ctx)
			p.Muted = o.run.mutedAt(p.At)
			return p, err
		}
	}
	return streamSenders[o.Format](ctx, s)
}

// noteMutes keeps the events that mutedAt needs.
func (r *run) noteMutes(legs [][]timeline.Event) {
	if r.job.Verbatim {
		mutes := slices.DeleteFunc(timeline.Merge(legs...), func(e timeline.Event) bool {
			return e.Type != timeline.Muted && e.Type != timeline.Unmuted && e.Type != timeline.Began // a leg begins with the source unmuted
		})
		mutes = slices.Clone(mutes)
		r.mutes.Store(&mutes)
	}
}

// mutedAt reports whether the source of a Verbatim job is muted at a time.
func (r *run) mutedAt(t time.Duration) bool {
	mutes := *r.mutes.Load()
	n := sort.Search(len(mutes), func(i int) bool { return mutes[i].At > t.Milliseconds() })
	return n > 0 && mutes[n-1].Type == timeline.Muted
}

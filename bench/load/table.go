package load

import (
	"bytes"
	"fmt"
	"io"
)

// Row is a result with its name.
type Row struct {
	Name   string
	Result Result
}

// WriteTable writes results as a Markdown table, one line each.
func WriteTable(w io.Writer, rows []Row) error {
	var b bytes.Buffer
	b.WriteString("| | subscribers | packets/s | Mbit/s | lost (repaired) | latency p50 / p99 | first frame p50 / p95 | freezes | CPU µs/packet (cores) | kB/subscriber | keyframe requests (most in 5 s) | generator µs/packet (reading) |\n")
	b.WriteString("|---|---|---|---|---|---|---|---|---|---|---|---|\n")
	for _, row := range rows {
		r := row.Result
		fmt.Fprintf(&b, "| %s | %s | %d | %.1f | %s (%s) | %.1f / %.1f ms | %.0f / %.0f ms | %d | %s | %s | %d (%d) | %.1f (%.1f) |\n",
			row.Name, r.who(), r.PacketsPerSecond, float64(r.Bitrate)/1e6, percent(r.Loss), percent(r.Repaired), r.DelayP50, r.DelayP99, r.FirstFrameP50, r.FirstFrameP95,
			r.Freezes, r.cpu(), r.memory(), r.KeyframeRequests, r.KeyframeRequests5s, r.GeneratorCPU, r.ReaderCPU)
	}
	for _, row := range rows {
		if r := row.Result; r.Sessions+r.SessionsFailed > 0 {
			fmt.Fprintf(&b, "\n%s: %d more clients joined and only signalled (%d failed)", row.Name, r.Sessions, r.SessionsFailed)
			if r.RSSPerSession != nil {
				fmt.Fprintf(&b, ", %d kB of the server's memory for each", *r.RSSPerSession/1000)
			}
			fmt.Fprintf(&b, ". Latency of the call meanwhile: %.1f ms at the 99th percentile.\n", r.DelayP99)
		}
	}
	_, err := w.Write(b.Bytes())
	return err
}

func (r *Result) who() string {
	s := fmt.Sprintf("%d of %d", r.SubscribersConnected, r.Subscribers)
	if r.NoFrame > 0 {
		s += fmt.Sprintf(", %d without video", r.NoFrame)
	}
	return s
}

func (r *Result) cpu() string {
	if r.CPUPerPacket == nil {
		return "–"
	}
	return fmt.Sprintf("%.1f (%.2f)", *r.CPUPerPacket, *r.CPUCores)
}

func (r *Result) memory() string {
	if r.RSSPerSubscriber == nil {
		return "–"
	}
	return fmt.Sprintf("%d", *r.RSSPerSubscriber/1000)
}

// percent formats a share so that small losses stay visible; 0 means no loss at all.
func percent(share float64) string {
	switch {
	case share == 0:
		return "0"
	case share < 0.001:
		return fmt.Sprintf("%.4f %%", share*100)
	}
	return fmt.Sprintf("%.2f %%", share*100)
}

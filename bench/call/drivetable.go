package call

import (
	"fmt"
	"slices"
)

func (t *Turn) isDriven() bool {
	return slices.ContainsFunc(t.Views, func(v View) bool { return v.Perceived != nil })
}

func perceivedColumn(title, format string, figure func(*Perceived) *float64) column {
	return column{title, format, func(v View) *float64 {
		if v.Perceived == nil {
			return nil
		}
		return figure(v.Perceived)
	}}
}

var driveColumns = []column{
	perceivedColumn("stale video, %", "%.1f", func(p *Perceived) *float64 { return new(100 * p.Stale) }),
	perceivedColumn("its bound", "%.1f", func(p *Perceived) *float64 { return new(100 * p.Bound.Stale) }),
	pathColumns[0],
	perceivedColumn("width, px", "%.0f", func(p *Perceived) *float64 { return &p.Width }),
	perceivedColumn("SSIM", "%.3f", func(p *Perceived) *float64 { return p.SSIM }),
	perceivedColumn("late or lost speech, %", "%.1f", func(p *Perceived) *float64 { return new(100 * p.Late) }),
	perceivedColumn("its bound", "%.1f", func(p *Perceived) *float64 { return new(100 * p.Bound.Late) }),
	perceivedColumn("mouth to ear, ms", "%.0f", func(p *Perceived) *float64 { return p.MouthToEar }),
	perceivedColumn("receiver's reconnects", "%.0f", func(p *Perceived) *float64 { return new(float64(p.Reconnects)) }),
}

var stallColumns = []column{
	perceivedColumn("audio back, ms", "%.0f", func(p *Perceived) *float64 { return p.Recoveries[0].Audio }),
	perceivedColumn("fresh video, ms", "%.0f", func(p *Perceived) *float64 { return p.Recoveries[0].Video }),
	perceivedColumn("audio delay added after 5 s, ms", "%.0f", func(p *Perceived) *float64 { return p.Recoveries[0].AudioDelay }),
	perceivedColumn("video delay added, ms", "%.0f", func(p *Perceived) *float64 { return p.Recoveries[0].VideoDelay }),
}

// byStall returns a copy of each turn for each length of its stalls. Each view of a copy has one Recovery.
func byStall(turns []*Turn) (all []*Turn) {
	for _, t := range turns {
		copies := map[string]*Turn{}
		for _, v := range t.Views {
			if v.Perceived == nil {
				continue
			}
			for _, r := range v.Perceived.Recoveries {
				path := fmt.Sprintf("%s, stall of %.0f s", t.Path, r.Stall/1000)
				if copies[path] == nil {
					copies[path] = new(*t)
					copies[path].Path, copies[path].Views = path, nil
					all = append(all, copies[path])
				}
				copies[path].Views = append(copies[path].Views, View{From: v.From, To: v.To, Perceived: &Perceived{Recoveries: []Recovery{r}}})
			}
		}
	}
	return all
}

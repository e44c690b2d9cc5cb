package store

import "time"

// Statistics sums up the calls that started since a time, and have ended.
type Statistics struct {
	Since       time.Time      `json:"since"`
	Calls       int            `json:"calls"`
	Answered    int            `json:"answered"`
	AnswerRate  float64        `json:"answer_rate"`
	MeanSeconds float64        `json:"mean_seconds"` // of the answered calls
	Outcomes    map[string]int `json:"outcomes"`
	Failures    map[string]int `json:"failures"` // by cause
	Quality     []GroupQuality `json:"quality"`
}

// GroupQuality has the means of the participants in one region on one kind of network.
type GroupQuality struct {
	Region       string  `json:"region"`
	Network      string  `json:"network"`
	Participants int     `json:"participants"`
	Loss         float64 `json:"loss"`
	JitterMs     float64 `json:"jitter_ms"`
	DelayMs      float64 `json:"delay_ms"`
	Freezes      float64 `json:"freezes"`
	MOS          float64 `json:"mos"`
	OutageMs     float64 `json:"outage_ms"`
}

// NoStatistics returns the statistics of no calls.
func NoStatistics(since time.Time) *Statistics {
	return &Statistics{Since: since, Outcomes: map[string]int{}, Failures: map[string]int{}, Quality: []GroupQuality{}}
}

func (s *session) statistics(since time.Time, out *Response) error {
	sum := NoStatistics(since)
	out.Statistics = sum
	var outcome, cause string
	var calls, answered int
	var talked, allTalked int64
	w := s.ownCalls(`id`, firstID(since), afterAllCalls)
	s.Each(`SELECT outcome, cause, COUNT(*), CAST(SUM(answered) AS BIGINT), CAST(SUM(talked_ms) AS BIGINT) FROM calls
		WHERE `+w.Text()+` AND outcome <> '' GROUP BY outcome, cause`, w.Args, []any{&outcome, &cause, &calls, &answered, &talked}, func() error {
		sum.Calls, sum.Answered, allTalked = sum.Calls+calls, sum.Answered+answered, allTalked+talked
		sum.Outcomes[outcome] += calls
		if cause != "" {
			sum.Failures[cause] += calls
		}
		return nil
	})
	var g GroupQuality
	w = s.ownCalls(`call_id`, firstID(since), afterAllCalls)
	s.Each(`SELECT region, network, COUNT(*), AVG(loss), AVG(jitter_ms), AVG(delay_ms), AVG(CAST(freezes AS DOUBLE PRECISION)),
		AVG(`+shownMOS+`), AVG(`+shownOutage+`)
		FROM qualities WHERE `+w.Text()+` GROUP BY region, network ORDER BY region, network`, w.Args,
		[]any{&g.Region, &g.Network, &g.Participants, &g.Loss, &g.JitterMs, &g.DelayMs, &g.Freezes, &g.MOS, &g.OutageMs}, func() error {
			sum.Quality = append(sum.Quality, g)
			return nil
		})
	err := s.Send()
	if sum.Answered > 0 {
		sum.AnswerRate, sum.MeanSeconds = float64(sum.Answered)/float64(sum.Calls), float64(allTalked)/1000/float64(sum.Answered)
	}
	return err
}

package observed

import (
	"maps"
	"math"
	"slices"

	"github.com/meridian-sfu/meridian/internal/usage"
)

const (
	minWeeks     = 3
	daysPerMonth = hoursPerMonth / 24.0
)

// trend is a line through the weeks' mean daily peaks, or through their logarithms. Days count from today.
type trend struct {
	compound     bool
	today, slope float64 // the line's value today, and its rise in a day
	doubt        float64 // half-width of the slope's 90 % confidence interval
}

// weeksOf returns the middle day and the mean daily peak of each whole week with participants, counting back from yesterday. A mean of
// seven days does not depend on the weekday. The first day of a history may be only a part of one, and is left out.
func weeksOf(peaks map[int64]float64, today int64) (days, means []float64) {
	if len(peaks) == 0 {
		return nil, nil
	}
	first := slices.Min(slices.Collect(maps.Keys(peaks)))
	for begin := today - 7; begin > first && begin >= today-usage.PeakDays; begin -= 7 {
		sum, seen := 0.0, 0
		for day := begin; day < begin+7; day++ {
			if peak, ok := peaks[day]; ok {
				sum, seen = sum+peak, seen+1
			}
		}
		if seen == 7 && sum > 0 {
			days, means = append(days, float64(begin+3-today)), append(means, sum/7)
		}
	}
	return days, means
}

// trendsOf fits growth by a constant share and growth by a constant amount. It returns the one that is closer to the weeks, and after it
// the other unless that is more than twice as far from them.
func trendsOf(days, means []float64) []trend {
	logs := make([]float64, len(means))
	for i, v := range means {
		logs[i] = math.Log(v)
	}
	compound, straight := line(days, logs), line(days, means)
	compound.compound = true
	var offCompound, offStraight float64
	for i, day := range days {
		offCompound += math.Abs(compound.at(day)/means[i] - 1)
		offStraight += math.Abs(straight.at(day)/means[i] - 1)
	}
	switch {
	case straight.today <= 0 || offStraight > 2*offCompound:
		return []trend{compound}
	case offCompound > 2*offStraight:
		return []trend{straight}
	case offStraight < offCompound:
		return []trend{straight, compound}
	}
	return []trend{compound, straight}
}

// student has the 95th percentiles of Student's t for 1 to 11 degrees of freedom.
var student = [...]float64{6.31, 2.92, 2.35, 2.13, 2.02, 1.94, 1.89, 1.86, 1.83, 1.81, 1.80}

// line fits three or more points by least squares.
func line(x, y []float64) trend {
	n := float64(len(x))
	var meanX, meanY, xx, xy, off float64
	for i := range x {
		meanX, meanY = meanX+x[i]/n, meanY+y[i]/n
	}
	for i := range x {
		xx, xy = xx+(x[i]-meanX)*(x[i]-meanX), xy+(x[i]-meanX)*(y[i]-meanY)
	}
	t := trend{slope: xy / xx, today: meanY - xy/xx*meanX}
	for i := range x {
		d := y[i] - t.today - t.slope*x[i]
		off += d * d
	}
	t.doubt = student[min(len(x)-3, len(student)-1)] * math.Sqrt(off/(n-2)/xx)
	return t
}

func (t trend) at(day float64) float64 {
	if t.compound {
		return math.Exp(t.today + t.slope*day)
	}
	return t.today + t.slope*day
}

// rises reports whether the growth is more than the weeks' scatter, and than errors of rounding.
func (t trend) rises() bool { return t.slope > t.doubt && t.perMonth() > 1e-6 }

// perMonth returns the growth of the next month as a share.
func (t trend) perMonth() float64 { return t.at(daysPerMonth)/t.at(0) - 1 }

// daysUntil returns the time in which the load of a day grows to a multiple, if the slope is higher by some doubts.
func (t trend) daysUntil(day, times, doubts float64) float64 {
	slope := t.slope + doubts*t.doubt
	if slope <= 0 {
		return math.Inf(1)
	}
	if t.compound {
		return math.Log(times) / slope
	}
	return (times - 1) * t.at(day) / slope
}

// rangeOf returns the least and the most days that any of the trends allows for daysUntil.
func rangeOf(trends []trend, day, times float64) (least, most float64) {
	least = math.Inf(1)
	for _, t := range trends {
		least, most = min(least, t.daysUntil(day, times, 1)), max(most, t.daysUntil(day, times, -1))
	}
	return least, most
}

package call

import (
	"math"
	"time"
)

// This file finds what was said in what was heard. Like ViSQOL it compares patches of spectrograms, which tolerates the codec, and the small
// changes of speed that a jitter buffer makes.

const (
	bands        = 16
	spectrumTime = 10 * time.Millisecond
	patchSpectra = 20
	longestDelay = 4 * time.Second
	// A patch is speech if its levels vary by so many half decibels on average, and was heard if they correlate so well with another's.
	leastChange, leastCorrelation = 8, 0.85
)

// spectrum has the level of each band, in half decibels.
type spectrum [bands]float32

// voice is a stretch of audio.
type voice struct {
	At     int64      `json:"at"` // milliseconds since 1970
	Levels []spectrum `json:"levels"`
}

// spectrogram joins stretches from a time on. One that begins about where the last has ended continues it.
func spectrogram(stretches []voice, from time.Time, length time.Duration) []spectrum {
	all, next := make([]spectrum, length/spectrumTime), math.MinInt32
	for _, v := range stretches {
		if i := int(time.UnixMilli(v.At).Sub(from) / spectrumTime); i < next-2 || i > next+2 {
			next = i
		}
		for _, s := range v.Levels {
			if next >= 0 && next < len(all) {
				all[next] = s
			}
			next++
		}
	}
	return all
}

// patch is how the level of each band changes around its mean, as a unit vector.
type patch [patchSpectra * bands]float32

func patchOf(s []spectrum) (p patch, change float64) {
	var squares float32
	for b := range bands {
		var mean float32
		for i := range patchSpectra {
			mean += s[i][b] / patchSpectra
		}
		for i := range patchSpectra {
			x := s[i][b] - mean
			p[b*patchSpectra+i], squares = x, squares+x*x
		}
	}
	length := math.Sqrt(float64(squares))
	for i := range p {
		p[i] /= float32(max(length, 1))
	}
	return p, length / math.Sqrt(float64(len(p)))
}

// syllable is a patch of speech.
type syllable struct {
	said, delay time.Duration // said counts from the start of the spectrograms
	heard       bool
}

// recognise returns the speech in said, at every half patch.
func recognise(said, heard []spectrum) (all []syllable) {
	candidates := make([]patch, max(len(heard)-patchSpectra+1, 0))
	for i := range candidates {
		candidates[i], _ = patchOf(heard[i:])
	}
	for i := 0; i+patchSpectra <= len(said); i += patchSpectra / 2 {
		p, change := patchOf(said[i:])
		if change < leastChange {
			continue
		}
		s, best := syllable{said: time.Duration(i) * spectrumTime}, float32(leastCorrelation)
		for j := i; j < min(len(candidates), i+int(longestDelay/spectrumTime)); j++ {
			var correlation float32
			for k, x := range &candidates[j] {
				correlation += x * p[k]
			}
			if correlation > best {
				best, s.delay, s.heard = correlation, time.Duration(j-i)*spectrumTime, true
			}
		}
		all = append(all, s)
	}
	return withoutStrays(all)
}

// withoutStrays keeps the longest sequence of syllables that were heard in the order in which they were said. The others have only sounded like
// a later one, and count as lost.
func withoutStrays(all []syllable) []syllable {
	length, previous, last := make([]int, len(all)), make([]int, len(all)), -1
	for i, s := range all {
		if !s.heard {
			continue
		}
		length[i], previous[i] = 1, -1
		for j, o := range all[:i] {
			if length[j] >= length[i] && o.said+o.delay < s.said+s.delay {
				length[i], previous[i] = length[j]+1, j
			}
		}
		if all[i].heard = false; last < 0 || length[i] > length[last] {
			last = i
		}
	}
	for ; last >= 0; last = previous[last] {
		all[last].heard = true
	}
	return all
}

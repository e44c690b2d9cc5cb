package bwe

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// steps returns the steps of a camera with encodings of these rates (kbit/s) and two temporal layers each.
func steps(kbit ...int) []Step {
	var s []Step
	for _, k := range kbit {
		s = append(s, Step{Rate: Bitrate(k) * 600}, Step{Rate: Bitrate(k) * 1000})
	}
	return s
}

func TestDivide(t *testing.T) {
	camera := steps(150, 500, 1700) // 90, 150, 300, 500, 1020, 1700
	small := steps(100)             // 60, 100
	audio := Claim{Steps: []Step{{Rate: 50_000}}, Audio: true}
	of := func(priority, current int, steps []Step) Claim {
		return Claim{Steps: steps, Current: current, Priority: priority}
	}
	need := func(c Claim, need int) Claim { c.Need = need; return c }
	enough := func(c Claim, enough int) Claim { c.Enough = enough; return c }
	tests := []struct {
		name   string
		kbit   int
		claims []Claim
		want   []int
	}{
		{"room for all", 5000, []Claim{audio, of(2, Paused, camera), of(1, Paused, camera)}, []int{0, 5, 5}},
		{"audio is sent whatever the estimate", 20, []Claim{audio, audio, of(2, 0, small)}, []int{0, 0, Paused}},
		{"every video gets its lowest step before the speaker gets a higher one", 300, []Claim{of(2, Paused, camera), of(1, Paused, small), of(1, Paused, small), of(1, Paused, small)}, []int{0, 0, 0, 0}},
		{"then the speaker gets a higher step first", 480, []Claim{of(2, Paused, camera), of(1, Paused, small), of(1, Paused, small)}, []int{2, 0, 0}},
		{"a screen gets the step it needs before others get any", 350, []Claim{of(1, Paused, small), need(of(3, Paused, camera), 2)}, []int{Paused, 2}},
		{"no claim gets more than enough before all have enough", 700, []Claim{of(2, Paused, camera), enough(of(1, Paused, small), 1), enough(of(1, Paused, small), 1)}, []int{2, 1, 1}},
		{"equals rise together", 700, []Claim{of(1, Paused, camera), of(1, Paused, camera)}, []int{2, 2}},
		{"a claim keeps its step against one of the same priority", 500, []Claim{of(1, 0, camera), of(1, 2, camera)}, []int{1, 2}},
		{"temporal layers are removed first", 1200, []Claim{of(1, 5, camera)}, []int{4}},
		{"the current step needs no margin", 500, []Claim{of(1, 3, camera)}, []int{3}},
		{"a step up without enough margin", 520, []Claim{of(1, 2, camera)}, []int{2}},
		{"a step up with enough margin", 560, []Claim{of(1, 2, camera)}, []int{3}},
		{"a step up after a pause needs more margin", 130, []Claim{of(2, 1, small), of(1, Paused, small)}, []int{1, Paused}},
		{"a step up after a pause with enough margin", 165, []Claim{of(2, 1, small), of(1, Paused, small)}, []int{1, 0}},
		{"a step down needs no margin", 499, []Claim{of(1, 3, camera)}, []int{2}},
		{"a step that is not available is skipped", 5000, []Claim{of(1, 1, []Step{{90_000}, {0}, {300_000}, {0}})}, []int{2}},
		{"a better step that costs less is taken", 300, []Claim{of(1, Paused, []Step{{90_000}, {200_000}, {150_000}})}, []int{2}},
		{"a small video fits although a large one does not", 80, []Claim{of(2, Paused, camera), of(1, Paused, small)}, []int{Paused, 0}},
		{"no step is available", 500, []Claim{of(1, Paused, nil), of(1, Paused, []Step{{0}})}, []int{Paused, Paused}},
		{"no claims", 500, nil, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			out := make([]int, len(tt.claims))
			d := Divide(Bitrate(tt.kbit)*1000, 0, tt.claims, out)
			if !slices.Equal(out, tt.want) {
				t.Errorf("got %v, %+v, want %v", out, d, tt.want)
			}
		})
	}
}

// For arbitrary claims, the sum is correct and fits, and a repeated division changes nothing.
func TestDivideInvariants(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	for range 20_000 {
		claims := make([]Claim, rnd.IntN(12))
		for i := range claims {
			claims[i] = Claim{Steps: make([]Step, rnd.IntN(10)), Priority: rnd.IntN(4) - 1, Need: rnd.IntN(3), Enough: rnd.IntN(4), Audio: rnd.IntN(8) == 0}
			rate := Bitrate(0)
			for s := range claims[i].Steps {
				rate += Bitrate(rnd.IntN(200_000))
				if claims[i].Steps[s].Rate = rate; rnd.IntN(6) == 0 {
					claims[i].Steps[s].Rate = 0
				}
			}
			claims[i].Current = rnd.IntN(len(claims[i].Steps)+1) - 1
		}
		estimate := Bitrate(rnd.IntN(5_000_000))
		out := make([]int, len(claims))
		d := Divide(estimate, 0, claims, out)
		var used, audio, wish, least Bitrate
		paused := 0
		for i, c := range claims {
			if best := c.best(); best != Paused {
				wish += c.Steps[best].Rate
				first := best
				for s := best; s >= 0 && !c.Audio; s-- {
					if c.Steps[s].Rate > 0 {
						first = s
					}
				}
				least += c.Steps[first].Rate
				if out[i] == Paused {
					paused++
				}
			}
			if out[i] == Paused {
				continue
			}
			used += c.Steps[out[i]].Rate
			if c.Audio {
				audio += c.Steps[out[i]].Rate
			}
		}
		if d != (Divided{Used: used, Audio: audio, Wish: wish, Least: least, Paused: paused}) || used > max(estimate, audio) {
			t.Fatalf("%d for %+v: %v is %+v, used %d", estimate, claims, out, d, used)
		}
		for i := range claims {
			claims[i].Current = out[i]
		}
		again := make([]int, len(claims))
		if Divide(estimate, 0, claims, again); !slices.Equal(again, out) {
			t.Fatalf("%d for %+v: %v, then %v", estimate, claims, out, again)
		}
	}
}

// The free part of the estimate limits steps up, but takes nothing from claims that remain as they are.
func TestDivideLeavesFree(t *testing.T) {
	claims := []Claim{{Steps: steps(100), Current: 1}, {Steps: steps(100), Current: 0}}
	out := make([]int, 2)
	Divide(220_000, 0, claims, out)
	if !slices.Equal(out, []int{1, 1}) {
		t.Error(out)
	}
	Divide(220_000, 30_000, claims, out)
	if !slices.Equal(out, []int{1, 0}) {
		t.Error(out)
	}
}

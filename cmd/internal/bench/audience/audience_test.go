package audience

import (
	"errors"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/bench/load"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

func TestFailuresHaveTheirCause(t *testing.T) {
	full := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "this node is full", http.StatusServiceUnavailable)
	}))
	defer full.Close()
	server := Server{Name: "full", URLs: []string{"ws" + strings.TrimPrefix(full.URL, "http")}, Key: "key", Secret: "secret"}
	var lines []string
	res, err := Join(t.Context(), server, Joining{Listeners: 5, Rate: 1000, Patience: testneed.Patience}, func(line string) { lines = append(lines, line) })
	require.NoError(t, err)
	require.Equal(t, 5, res.Failed)
	require.Equal(t, []Step{{Until: 5, Failed: 5}}, res.Steps)
	require.Len(t, lines, 1)
	require.Regexp(t, `5 × .*503 Service Unavailable: this node is full\n`, res.String())
}

func TestEachThousandIsAStep(t *testing.T) {
	r := &joinRun{Joining: Joining{Listeners: 2100}, progress: func(string) {}, result: Joined{Causes: map[string]int{}}}
	for i := range 2100 {
		var err error
		if i >= 2000 {
			err = errors.New(strings.Repeat("x", i%50+1))
		}
		r.joinEnded(time.Duration(i)*time.Millisecond, err)
	}
	require.Equal(t, []Step{{Until: 1000, P50: 499, P95: 949}, {Until: 2000, P50: 1499, P95: 1949}, {Until: 2100, Failed: 100}}, r.result.Steps)
	require.Len(t, r.result.Causes, maxCauses+1)
}

func TestSearchEndsWithinAnEighth(t *testing.T) {
	v := Viewing{First: 100, Last: 6400}
	for _, capacity := range []int{0, 1, 99, 100, 777, 6399, 6400, math.MaxInt} {
		held, failed := 0, 0
		for n := v.First; n > 0; n = v.next(held, failed) {
			if n <= capacity {
				held = n
			} else {
				failed = n
			}
		}
		require.LessOrEqual(t, held, min(capacity, v.Last))
		require.GreaterOrEqual(t, held, min(capacity, v.Last)*7/8)
	}
}

func TestTrialsAreJudgedByTheirBounds(t *testing.T) {
	v := Viewing{MaxLoss: 0.001, MaxDelay: 200 * time.Millisecond}
	for problem, r := range map[string]load.Result{
		"":                                {SubscribersConnected: 10, Loss: 0.0005, DelayP99: 199, Complete: new(0.99)},
		"only 9 viewers got media":        {SubscribersConnected: 9},
		"0.20 % of the packets were lost": {SubscribersConnected: 10, Repaired: 0.002},
		"only 50 % of the speaker's packets arrived": {SubscribersConnected: 10, Complete: new(0.5)},
		"packets were 300 ms late at p99":            {SubscribersConnected: 10, DelayP99: 300},
	} {
		require.Equal(t, problem, v.judge(10, &r, nil).Problem)
	}
}

package test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// statedLimit is a limit as the manual states it.
type statedLimit struct {
	page, says string // a file in docs, and its words
	max        int
	cause      string        // a regular expression for the refusal. If it is empty, more than max are accepted.
	large      bool          // Reaching it takes so long that only 'make test-long' does.
	patience   time.Duration // that a trial waits by itself
	config     func(*node.Config)
	start      func(m *limitMesh) limitTrial
	shownBy    *packageTest // takes the place of max, cause and start
}

// limitTrial uses a feature up to its limit. It has either size or add.
type limitTrial struct {
	size  func(n int) error // sends something of size n
	add   func(i int) error // makes one more thing, whose number is i
	end   func(i int)       // ends a thing, which must then no longer count; may be nil
	works func()            // checks at another node that all that was accepted has its effect
}

// limitMesh is a mesh with a project. Requests go to the node here, and are checked at the node there.
type limitMesh struct {
	t           *testing.T
	here, there *testNode
	shop        application
}

// statedLimits has the tables of the files stated_limits_*_test.go.
var statedLimits []statedLimit

func stateLimits(limits ...statedLimit) bool {
	statedLimits = append(statedLimits, limits...)
	return true
}

// TestWhatIsAcceptedWorks takes the limits that the manual states. At a limit the feature works, also across nodes.
// Past it the refusal is quick, names the cause, and undoes nothing. What has ended does not count.
func TestWhatIsAcceptedWorks(t *testing.T) {
	testneed.WithoutRace(t)
	t.Parallel()
	checkStatedLimits(t, false)
}

func checkStatedLimits(t *testing.T, large bool) {
	for _, limit := range statedLimits {
		if limit.large != large {
			continue
		}
		t.Run(limit.says, func(t *testing.T) {
			page, err := os.ReadFile("../docs/" + limit.page)
			require.NoError(t, err)
			if !strings.Contains(string(page), limit.says) {
				t.Errorf("docs/%s does not say %q", limit.page, limit.says)
			}
			if limit.shownBy != nil {
				limit.shownBy.check(t)
			} else {
				inVirtualTime(t, limit.check)
			}
		})
	}
}

func (l statedLimit) check(t *testing.T) {
	folder := t.TempDir()
	nodes := startProjectMesh(t, func(c *node.Config) {
		withPasskeys(c)
		c.Limits.RequestsPerAddress = 0 // Virtual time stands still between two requests.
		r := &c.Media.Recording
		r.Compose, r.Storage.Folder = recording.ComposeOnWorker, folder // keeps ffmpeg out of virtual time
		if l.config != nil {
			l.config(c)
		}
	}, "us-east", "eu-west")
	shop := nodes[0].newApplication(t, "shop", `"settings":{"passkeys":{"url":"`+passkeysPage+`"}}`)
	trial := l.start(&limitMesh{t, nodes[0], nodes[1], shop})

	exceed := func() error { return trial.size(l.max + 1) }
	if trial.size != nil {
		require.NoError(t, trial.size(l.max), "at the limit")
	} else {
		for i := range l.max {
			require.NoError(t, trial.add(i), "number %d of %d", i+1, l.max)
		}
		exceed = func() error { return trial.add(l.max) }
	}
	trial.works()

	began, err := time.Now(), exceed()
	if l.cause == "" {
		require.NoError(t, err, "past the limit")
	} else {
		require.Error(t, err, "past the limit")
		require.Regexp(t, l.cause, err.Error())
		require.Less(t, time.Since(began), 5*time.Second+l.patience, "the wait for the refusal, in virtual time")
	}
	trial.works()

	if trial.end != nil {
		trial.end(0)
		require.NoError(t, trial.add(l.max+1), "after one has ended")
	}
}

// call sends a request such as "GET /v1/links", and decodes the answer into a pointer unless that is nil.
func (m *limitMesh) call(n *testNode, jwt, request string, body, into any) error {
	method, path, _ := strings.Cut(request, " ")
	return n.apiClient(jwt).Call(m.t.Context(), method, path, body, into)
}

// must is call for a request that has to succeed. It returns the answer.
func (m *limitMesh) must(n *testNode, jwt, request string, body any) (answer string) {
	m.t.Helper()
	require.NoError(m.t, m.call(n, jwt, request, body, &answer))
	return answer
}

// shows returns a check that the other node's answer to a request has a text so many times.
func (m *limitMesh) shows(jwt, request string, body any, text string, times int) func() {
	return func() {
		m.t.Helper()
		require.Eventually(m.t, func() bool {
			var answer string
			_ = m.call(m.there, jwt, request, body, &answer)
			return strings.Count(answer, text) == times
		}, 10*time.Second, 200*time.Millisecond, "%.60s at %s", text, request)
	}
}

// numbered returns n names that begin with a prefix.
func numbered(prefix string, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint(prefix, i)
	}
	return names
}

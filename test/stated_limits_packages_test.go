package test

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file has the limits that a package's own test takes, at their value and past it.

// packageTest is such a test. If it reads the limit from the source, then source has the number of the manual.
type packageTest struct {
	dir, name string
	source    string // words of the package, with single spaces; may be empty
}

func shownBy(page, says, dir, name, source string) statedLimit {
	return statedLimit{page: page, says: says, shownBy: &packageTest{dir, name, source}}
}

func (p *packageTest) check(t *testing.T) {
	files, err := filepath.Glob(path.Join("..", p.dir, "*.go"))
	require.NoError(t, err)
	has := func(words string) bool {
		return slices.ContainsFunc(files, func(file string) bool {
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			return strings.Contains(strings.Join(strings.Fields(string(text)), " "), words)
		})
	}
	require.True(t, has("func "+p.name+"(t *testing.T)"), "%s has no %s", p.dir, p.name)
	require.True(t, has(p.source+" "), "%s does not say %q", p.dir, p.source)
}

const (
	ingressPage  = "apps/ingress.md"
	sessionsPage = "operations/sessions.md"
	ingressInput = "services/ingress/internal/input"
	auditPage    = "operations/audit.md"
	auditBacklog = "TestRequestsAreRefusedBeforeLinesAreLost"
	reports      = "internal/session/report"
	strangers    = "TestStrangersAreLimitedInNumberAndTime"
)

var _ = stateLimits(
	shownBy(configPage, "This page lists every key", "cmd/internal/config", "TestKeysHaveTheRangesOfTheManual", ""),

	shownBy("apps/meetings.md", "push addresses | 1,000 in ten days", "services/calls/test",
		"TestPushStaysOffHoweverOftenItWasTurnedOff", "for range 1000"),
	// Requests are refused at half of these two.
	shownBy(auditPage, "429 while 4 MiB", "internal/audit", auditBacklog, "maxBacklogBytes = 8 << 20"),
	shownBy(auditPage, "2,048 lines wait", "internal/audit", auditBacklog, "maxWaiting = 4096"),
	shownBy(auditPage, "10,000 a day per actor", "internal/audit", "TestAFloodLeavesTheLastSpaceToOthers",
		"rationDaily = 10_000"),

	shownBy(ingressPage, "input | 50 Mbit/s", ingressInput, "TestStreamAtTheBitrateLimitGoesOn", ""),
	shownBy(ingressPage, "16 megapixels", "services/ingress/internal/pipeline", "TestLargestPicture", ""),
	shownBy(ingressPage, "a pulled segment | 10 MiB", ingressInput, "TestLargestFrame", ""),
	shownBy(ingressPage, "4 MiB, 64 MiB", ingressInput, "TestLargestPlaylistAndSegment", ""),
	shownBy(ingressPage, "named no key | 5 s each", ingressInput, strangers, "handshakeTimeout = 5 * time.Second"),
	shownBy(ingressPage, "1,024 at a listener", ingressInput, strangers, "maxPending = 1024"),
	shownBy(ingressPage, "32 from an address", ingressInput, strangers, "maxPendingPerAddress = 32"),
	shownBy(ingressPage, "transcodes up to `recording.composers` videos",
		"services/ingress", "TestTranscodingIsRefusedWithItsCause", ""),

	shownBy(configPage, "The maximum bitrate relayed for one participant in each direction",
		"sfu/turn", "TestBitrateIsLimitedInEachDirection", ""),
	shownBy(configPage, "only likely speakers are forwarded", "test", "TestOnlySpeakersAreForwarded", ""),
	shownBy("apps/hls.md", "`recording.hls.max_mbps`, shared fairly among projects",
		"services/recording", "TestProjectsShareTheHLSOfANode", ""),
	shownBy("apps/hls.md", "4096 requests at once",
		"node/api", "TestSlowViewersOfOneProjectKeepOutNoOthers", "maxHLSRequests = 4096"),
	shownBy("apps/recording.md", "at most `recording.composers` recordings with live outputs",
		"services/recording", "TestLiveOutputGoesToANodeWithRoom", ""),
	shownBy(configPage, "How many ended recordings a node composes at once",
		"services/recording", "TestProjectsTakeTurnsAtTheComposers", ""),
	shownBy("apps/recording.md", "shows up to 25 tiles",
		"services/recording/compose/scene", "TestCrowdShowsAndSoundsTheLatestSpeakers", "MaxGridTiles = 25"),
	shownBy("apps/recording.md", "mixes 32 audio tracks",
		"services/recording/compose/scene", "TestCrowdShowsAndSoundsTheLatestSpeakers", "MaxSounds = 32"),

	shownBy(sessionsPage, "A report has at most 12 hours", reports, "TestLongLivedRoom", "maxSpan = 12 * time.Hour"),
	shownBy(sessionsPage, "200 sessions", reports, "TestLargeRoom", "maxSessions = 200"),
	shownBy(sessionsPage, "200 hours of sessions", reports, "TestLongLivedRoom", "maxSessionTime = 200 * time.Hour"),
	shownBy(sessionsPage, "20,000 events", reports, "TestEventsAreBounded", "maxEvents = 20_000"),
	shownBy(sessionsPage, "each node buffers 64 MiB",
		"node/internal/journal", "TestFloodLosesTheOldest", "maxQueueBytes = 64 << 20"),
	shownBy("apps/calls.md", "buffers up to 100,000 calls",
		"services/calls", "TestEndedCallsThatWaitForTheDatabaseAreBounded", ""),
	shownBy("apps/webhooks.md", "100,000 events",
		"services/webhook", "TestQueueIsLimited", "MaxEvents: 100_000,"),
	shownBy("apps/webhooks.md", "100 MiB for each receiver",
		"services/webhook", "TestQueueIsLimitedInBytes", "MaxBytes: 100 << 20,"),
	shownBy("apps/webhooks.md", "A node keeps three days",
		"services/webhook", "TestRejectedEventLetsLaterOnesPass", "MaxAge: 72 * time.Hour,"),

	shownBy("planning/reliability.md", "open rooms | 200,000 | 100,000",
		"cluster/raft", "TestNoProjectTakesTheWholeTable", "{200_000, 175_000, 100_000},"),
	shownBy("planning/reliability.md", "all their metadata | 320 MiB | 64 MiB", // in rooms of 2,108 bytes
		"cluster/raft", "TestNoProjectTakesTheWholeTable", "{159_176, 139_279, 31_835},"),
	shownBy("apps/whip.md", "1,000 sessions that are still connecting",
		"sfu/whip", "TestConnectingSessionsOfANodeAreBounded", "maxConnecting = 1000"),
	shownBy("apps/whip.md", "100 from one address",
		"sfu/whip", "TestConnectingSessionsAreBounded", "maxConnectingPerClient = 100"),
	shownBy("apps/server-api.md", "The mesh keeps a million",
		"tenant/revocation", "TestMeshKeepsMaxRevocations", "Max = 1_000_000"),
	shownBy(clientsPage, "While 512 MiB wait on its node",
		"sfu", "TestBacklogsOfANodeAreBounded", "maxBacklogs = 512 << 20"),
	shownBy("operations/projects.md", "20 requests or one change per second",
		"node/api", "TestAdministratorsAreLimitedByProject", "adminReadsPerSecond = 20"),
)

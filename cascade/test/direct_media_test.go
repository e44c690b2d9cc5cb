package test

import (
	"testing"

	"github.com/meridian-sfu/meridian/cascade/internal/linktest"
	"github.com/meridian-sfu/meridian/test/support/testneed"
)

// Everything that does not depend on windows and queues of lanes also holds for direct lanes.
func TestOverDirectMedia(t *testing.T) {
	linktest.HubsDirect = true
	defer func() { linktest.HubsDirect = false }()
	for name, f := range map[string]func(*testing.T){
		"BlackHoleIsNoticedAndHeals":        TestBlackHoleIsNoticedAndHeals,
		"ClockIsCarriedVerbatim":            TestClockIsCarriedVerbatim,
		"FlowOnDemand":                      TestFlowOnDemand,
		"GarbageOnALaneClosesTheLink":       TestGarbageOnALaneClosesTheLink,
		"KeepMakesOneLinkWithLiveness":      TestKeepMakesOneLinkWithLiveness,
		"KeyframeRequestsCollapse":          TestKeyframeRequestsCollapse,
		"LanesAndLinkComeBack":              TestLanesAndLinkComeBack,
		"LanesThatOvertakeDoNotReorder":     TestLanesThatOvertakeDoNotReorderStreams,
		"NackRepairsLoss":                   TestNackRepairsLoss,
		"OneCopyForManyAndDemandUnion":      TestOneCopyForManyAndDemandUnion,
		"OneSilentLaneIsAvoided":            TestOneSilentLaneIsAvoided,
		"OversizedPacketsCrossInHalves":     TestOversizedPacketsCrossInHalves,
		"PullFromChangesWithoutAGap":        TestPullFromChangesWithoutAGap,
		"RelayOverThreeNodesAndLoopRefused": TestRelayOverThreeNodesAndLoopRefused,
		"SecondHelloReplacesOrIsRefused":    TestSecondHelloReplacesOrIsRefused,
		"SourceEndsAndComesBack":            TestSourceEndsAndComesBack,
		"TailLossIsRepaired":                TestTailLossIsRepaired,
	} {
		t.Run(name, f)
	}
}

// This case of TestOverDirectMedia stands alone, because it runs without the race detector.
func TestHostileLanesOverDirectMedia(t *testing.T) {
	testneed.WithoutRace(t)
	linktest.HubsDirect = true
	defer func() { linktest.HubsDirect = false }()
	TestHostileLanesAreBounded(t)
}

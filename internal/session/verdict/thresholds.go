package verdict

// What is bad. The comment of gauge says for how long it has to be so.
const (
	// badLoss is the share of lost packets from which speech gets holes: the E-model rates it "many users dissatisfied". Ordinary Wi-Fi loses 1 %.
	badLoss = 0.04
	// audibleMOS is the opinion score under which a loss was noticed: "some users dissatisfied" in ITU-T G.109. On a short path, redundancy and
	// retransmissions hide 12 % of loss from a browser.
	audibleMOS = 4.0
	// severeLoss is bad even in one sample: it is more than a second without a word.
	severeLoss = 0.25
	// minKbps is the rate below which a sample has so few packets that two lost ones would be bad.
	minKbps = 8

	// badDelay is the growth of the round trip from which people interrupt each other (ITU-T G.114).
	badDelay millis = 400
	// queueDelay is the growth of the round trip that shows a full queue. Jitter and probes stay below it.
	queueDelay millis = 100
	// farRTT is the usual round trip from which distance alone may give a bad opinion score.
	farRTT millis = 500

	// fewFPS is below the 7.5 frames a second of a camera in a dark room, and of the lowest temporal layer.
	fewFPS = 7
	// fullFPS is the most that is expected of a camera.
	fullFPS = 30
	// badFreeze is the share of the time for which a picture may stand still. A keyframe or a change of layer takes less.
	badFreeze = 0.2
	// severeFreeze is bad even in one sample.
	severeFreeze = 0.7

	// badStall is the share of the time for which a node or a link may stand still. Jitter buffers hide less than that.
	badStall = 0.1
	// severeStall is bad even in one sample: everybody behind the node or link misses words.
	severeStall = 0.3
	// fullCPU is the load from which a node may be too slow to empty its sockets.
	fullCPU = 0.9

	// badUnrepaired is lower than badLoss, because nothing repairs this loss later, and each lost packet of video costs a keyframe.
	badUnrepaired = 0.01
	// severeUnrepaired is bad even in one sample.
	severeUnrepaired = 0.1
	// badLinkLoss is the share from which a link does harm although all is repaired: many packets need several round trips, and come too late.
	badLinkLoss = 0.15
	// detourDelay is what a relay has to add to the round trip to be a detour. A relay that adds less is simply a good route.
	detourDelay = 10

	// minOutage is the shortest silence that people take for more than a pause.
	minOutage millis = 1000
	// goodMOS is the opinion score of a clean call.
	goodMOS = 4.3
)

// How long things take.
const (
	// sampleSpan is the usual span of a sample.
	sampleSpan millis = 5000
	// maxSpan cuts the span of a damaged sample. A longer time without samples ends a stretch.
	maxSpan millis = 60_000
	// rounding is more than the error of a stored sample's start.
	rounding millis = 300
	// slack covers the lag of a client's feedback, and the difference between the clocks of two nodes.
	slack millis = 2000
	// minDose is the least time of a stretch, in which a sample counts up to twice if it is worse than the limit. One sample never reaches it.
	minDose millis = 12_000
	// maxLull is the longest good time inside a stretch: one sample, and not two.
	maxLull millis = 7500

	// rampUp is the time in which bandwidth estimates find their level after a connection or a camera has started.
	rampUp millis = 15_000
	// recovery is the longest time that video needs after a fault. A browser raises its rate by 8 % a second: in this time from 100 kbit/s to 3 Mbit/s.
	recovery millis = 45_000
	// firstProbe is the time after a fault within which a bandwidth estimate begins to rise.
	firstProbe millis = 10_000
	// A rate has begun to recover if it exceeds that of the fault by this share and these kbit/s. Speech and motion change it by less.
	risenShare, risenKbps = 0.25, 50

	// A narrow upload carries at most this share of what it carried before. A browser that drops a layer of its own accord may send less, too.
	narrowedTo = 0.6

	// unstored is the most that a killed node has not stored of its legs.
	unstored millis = 10_000
	// ghostTime is the time for which other nodes may still wait for the media of a failed node.
	ghostTime millis = 20_000
	// rejoinWithin is the time after the end of a session within which a new one of the same identity continues it. SDKs give up within a minute.
	rejoinWithin millis = 60_000
)

// How many are many.
const (
	// minCrowd clients of one node, and half of all that it has, do not get into trouble at the same moment by chance.
	minCrowd = 5
	// crowdWithin is that moment: the edges of two stretches may each be a sample off.
	crowdWithin = 2 * sampleSpan
	// maxNames is the most people that a text names in a list.
	maxNames = 3
	// maxListeners bounds Verdict.Affected where each person of a large room may have verdicts.
	maxListeners = 50
)

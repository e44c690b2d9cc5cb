package plan

// This file models what FEC and retransmissions add to the traffic between regions.

// repairCosts has the bytes of repair for each byte of media, by the random loss of a path: on a link that carries many calls, and on one that
// carries a single call. TestPriceOfRepairForOneCall in cascade/test measures the second up to 5 %, and `meridian bench trunk` the first at 1 and 2 %.
// The others are estimates within the links' budget.
var repairCosts = []struct{ loss, large, small float64 }{{0, 0, 0}, {0.002, 0.04, 0.26}, {0.01, 0.085, 0.34}, {0.02, 0.12, 0.54}, {0.05, 0.2, 0.72}, {maxLinkLoss, 0.27, 1}}

const (
	maxLinkLoss = 0.1
	// smallLinkBytes is the rate of a link with a single call, in bytes per second. The extra repair of a small link is spread over its media.
	smallLinkBytes = 700e3 / 8
)

// RepairOverhead returns the bytes of repair for each byte of media, on a link with this random loss and these bytes of media per second.
func RepairOverhead(loss, bytes float64) float64 {
	for i, to := range repairCosts[1:] {
		if from := repairCosts[i]; loss <= to.loss || to.loss == maxLinkLoss {
			part := min((loss-from.loss)/(to.loss-from.loss), 1)
			large, small := from.large+part*(to.large-from.large), from.small+part*(to.small-from.small)
			return large + (small-large)*min(1, smallLinkBytes/max(bytes, 1))
		}
	}
	return 0
}

// repairOverhead is RepairOverhead for the mean link between regions that have count nodes.
func (in Input) repairOverhead(names []string, count []int) float64 {
	if in.LinkLoss == 0 {
		return 0
	}
	_, between, shared := in.traffic(names, 0)
	bytes, links := 0.0, 0.0
	for i := range between {
		for j, b := range between[i] {
			if b > 0 {
				bytes, links = bytes+b, links+min(float64(count[i]*count[j]), shared[i][j])
			}
		}
	}
	if links == 0 { // Only audiences cross regions.
		return RepairOverhead(in.LinkLoss, in.Media.camera(len(in.Media.Encodings)-1).bytes)
	}
	return RepairOverhead(in.LinkLoss, bytes/links)
}

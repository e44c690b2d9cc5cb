package sim

import (
	"context"
	"slices"
)

// egressInfo is a recording as the server API shows it.
type egressInfo struct {
	ID     string `json:"egress_id"`
	Status string
}

// record records a participant's audio for a while. A recording that is not stopped ends with its track.
func (a *actor) record(ctx context.Context, room string, p *participant) {
	track := p.track.Load()
	if track == nil {
		return
	}
	var info egressInfo
	q := a.twirp("Egress/StartTrackEgress", "", object{"room_name": room, "track_id": *track, "file": object{"filepath": room + ".webm"}})
	if !a.change(ctx, a.anyNode(), ruleRecording, q).decode(&info) {
		return
	}
	a.webhooks.expect("egress_ended", info.ID)
	a.locked(func() { a.recordings = append(a.recordings, info.ID) })
	if a.linger(); a.oneIn(2) {
		a.change(ctx, a.anyNode(), ruleRecording, a.twirp("Egress/StopEgress", "", object{"egress_id": info.ID}))
	}
}

// checkRecordings requires that every node lists each recording, with the same end.
func (r *run) checkRecordings(ctx context.Context) findings {
	return checkEach(r.recordings, func(id string) (found findings) {
		var status string
		for _, n := range r.nodes {
			var list struct{ Items []egressInfo }
			switch a := r.poll(ctx, n, r.twirp("Egress/ListEgress", "", object{"egress_id": id})); {
			case !a.decode(&list) || len(list.Items) != 1:
				found.add(ruleRecording, "%s is not listed once at %s: %v", id, a.node, a)
			case !slices.Contains([]string{"EGRESS_COMPLETE", "EGRESS_FAILED", "EGRESS_ABORTED"}, list.Items[0].Status):
				found.add(ruleRecording, "%s is still %s at %s", id, list.Items[0].Status, a.node)
			case status != "" && list.Items[0].Status != status:
				found.add(ruleRecording, "%s is %s at n1, but %s at %s", id, status, list.Items[0].Status, a.node)
			default:
				status = list.Items[0].Status
				continue
			}
			break
		}
		return found
	})
}

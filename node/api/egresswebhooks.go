package api

import (
	"fmt"
	"slices"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/services/recording"
)

var egressEvents = []string{"egress_started", "egress_updated", "egress_ended"}

// readWebhooks sets the receivers that a request names for the events of its recording.
func readWebhooks(q *recording.Request, m proto.Message) error {
	request, ok := m.(interface {
		GetWebhooks() []*livekit.WebhookConfig
	})
	if !ok {
		return nil
	}
	for i, w := range request.GetWebhooks() {
		at := fmt.Sprintf("webhooks[%d].", i)
		if err := onlyFields(w, at, "url signing_key filter_params"); err != nil {
			return err
		}
		include, exclude := w.GetFilterParams().GetIncludeEvents(), w.GetFilterParams().GetExcludeEvents()
		hook := recording.Webhook{URL: w.GetUrl(), Key: w.GetSigningKey()}
		for _, event := range egressEvents { // as in LiveKit, exclude_events counts only without include_events
			if slices.Contains(include, event) || len(include) == 0 && !slices.Contains(exclude, event) {
				hook.Events = append(hook.Events, event)
			}
		}
		if len(hook.Events) == 0 {
			return invalidField(at+"filter_params", fmt.Errorf("lets no event pass: a recording has %v", egressEvents))
		}
		q.Webhooks = append(q.Webhooks, hook)
	}
	return nil
}

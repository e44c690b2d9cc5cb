package recording

// maxWebhooks limits the receivers of one request.
const maxWebhooks = 8

// Webhook is a receiver that a request names for the events of its recording. Its URL may be secret.
type Webhook struct {
	URL    string
	Key    string   `json:",omitempty"` // the API key that signs; "": the project's for webhooks
	Events []string // the names of those that it gets
}

// checkWebhooks returns an error that wraps ErrInvalid if the mesh would not send events to a receiver of the request.
func (s *Service) checkWebhooks(q *Request) error {
	if len(q.Webhooks) > maxWebhooks {
		return fail(ErrInvalid, "webhooks: at most %d are possible: let one receiver pass the events on", maxWebhooks)
	}
	for i, w := range q.Webhooks {
		if s.deps.CheckWebhook == nil {
			return fail(ErrInvalid, "webhooks: this server sends none: leave them out")
		}
		if err := s.deps.CheckWebhook(q.Room.Project(), w); err != nil {
			return fail(ErrInvalid, "webhooks[%d]: %v", i, err)
		}
	}
	return nil
}

// announce passes a state to the node with the receivers of its request, which the state itself lacks once it has ended. A project that
// is gone is told nothing.
func (j *job) announce(r *Recording) {
	if j.s.gone(r) {
		return
	}
	out := r.withoutSecrets()
	out.Request.Webhooks = j.webhooks
	j.s.deps.Announce(out)
}

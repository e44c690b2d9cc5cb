package api

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/meridian-sfu/meridian/internal/session"
)

// exportSessions writes the timelines of the request's user, with commas between them.
func (a *API) exportSessions(r *request) error {
	separator := ""
	return r.calls.EachSession(r.Context(), r.who.User, func(p *session.Part) error {
		_, _ = io.WriteString(r.w, separator) // a later write returns the error
		separator = ","
		return writeLeg(r.w, p)
	})
}

// writeLeg decodes one block at a time, because a leg may have the samples of many days.
func writeLeg(w io.Writer, p *session.Part) error {
	head, err := json.Marshal(p.Leg)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(w, `%s,"samples":[`, head[:len(head)-1]) // a later write returns the error
	events, damaged, separator := []session.Event{}, false, ""
	for _, b := range p.Blocks {
		samples, more, err := b.Decode()
		if events, damaged = append(events, more...), damaged || err != nil; len(samples) == 0 {
			continue
		}
		list, err := json.Marshal(samples)
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(w, "%s%s", separator, list[1:len(list)-1])
		separator = ","
	}
	tail, err := json.Marshal(struct {
		Events  []session.Event `json:"events"`
		Damaged bool            `json:"damaged,omitempty"`
	}{events, damaged})
	if err == nil {
		_, err = fmt.Fprintf(w, "],%s\n", tail[1:])
	}
	return err
}

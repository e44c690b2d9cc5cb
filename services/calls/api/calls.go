package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"
	"uuid"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/store"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/token"
)

const (
	joinTokenTTL = 6 * time.Hour // for the recordings after the call; its state decides for how long the token can join
	defaultPage  = 50
)

// Connection is what an SDK needs to join the room of a call.
type Connection struct {
	ServerURL        string `json:"server_url,omitempty"`
	ParticipantToken string `json:"participant_token,omitempty"`
}

// callBody is a call in a response.
type callBody struct {
	Call *call.Call `json:"-"` // write adds its fields
	Connection
	Quality         []call.Quality `json:"quality,omitempty"`
	RecordingsToken string         `json:"recordings_token,omitempty"`

	Guest      string `json:"guest,omitempty"`
	GuestToken string `json:"guest_token,omitempty"`
}

func (c callBody) write(w io.Writer) {
	text := takeBuffer()
	defer buffers.Put(text)
	_ = json.NewEncoder(text).Encode(c) // plain data
	if text.Truncate(text.Len() - len("}\n")); text.Len() > len("{") {
		text.WriteByte(',')
	}
	text.Write(append(c.Call.AppendFields(text.AvailableBuffer()), "}\n"...))
	_, _ = text.WriteTo(w) // fails only if the client is gone
}

// destination says where a client joins its calls.
type destination struct {
	of     func(room string) (url string)
	chosen bool // The client has named its region, so it is not moved to a nearer one.
}

func (a *API) destinationOf(r *request) (destination, error) {
	of, err := a.EdgesIn(r.Request, r.project)
	return destination{of, r.URL.Query().Get("region") != ""}, err
}

// connection returns an edge and a token for a user's participant. One that waits while it rings is hidden and gets no media. It may negotiate
// its own tracks, which nodes forward to nobody.
func (a *API) connection(edge destination, by signer, c *call.Call, i *call.Invitation, identity string) (Connection, error) {
	claims := token.Claims{
		Identity: mesh.Identity(identity), User: i.User, Name: i.Name, Attributes: map[string]string{mesh.UserAttribute: i.User},
		Grant: token.Grant{RoomJoin: true, Room: c.Room}, Stays: edge.chosen,
	}
	if claims.Name == "" {
		claims.Name = i.User
	}
	if i.State == call.Ringing {
		claims.Permit(mesh.Permission{Hidden: true, CanPublish: true})
	}
	signed, err := a.sign(by, claims, joinTokenTTL)
	if err != nil {
		return Connection{}, err
	}
	return Connection{edge.of(c.Room), signed}, nil
}

// joining executes a request that lets its user into a call.
func (a *API) joining(r *request, known *userinput.Fields, do func(calls.Request) (*call.Call, error)) (any, error) {
	body, err := r.decodeRequest(known)
	if err = cmp.Or(err, a.maySign(r.signer())); err != nil {
		return nil, err
	}
	edge, err := a.destinationOf(r)
	if err != nil {
		return nil, calls.Invalid(err)
	}
	c, err := do(body)
	if err != nil {
		return nil, err
	}
	out := callBody{Call: r.view(c)}
	if i := c.Of(r.who.User); isInOn(i, body.Leg) {
		out.Connection, err = a.connection(edge, r.signer(), c, i, i.Identity)
	}
	return out, err
}

// isInOn reports whether a user is in a call, and not on another leg. A repeated request must not get the token of the leg that has replaced its own.
func isInOn(i *call.Invitation, leg string) bool {
	return i != nil && i.In() && (leg == "" || i.Leg == "" || i.Leg == leg)
}

// view returns a call as the sender of the request may see it.
func (r *request) view(c *call.Call) *call.Call {
	if r.who.Backend {
		return c.ForBackend()
	}
	return c.ForUser(r.who.User)
}

func (r *request) decodeRequest(known *userinput.Fields) (body calls.Request, err error) {
	body.Device, body.Key = r.URL.Query().Get("device"), r.Header.Get("Idempotency-Key")
	if err := r.decodeFields(&body, known); err != nil {
		return body, err
	}
	if err := user.CheckText("device", body.Device, user.MaxIDBytes); err != nil {
		return body, calls.Invalid(err)
	}
	body.Device = cmp.Or(body.Device, r.id.Device)
	return body, r.ownDevice(body.Device)
}

func (a *API) start(r *request) (any, error) {
	return a.joining(r, startFields, func(body calls.Request) (*call.Call, error) { return r.calls.Start(r.context(), r.who, body) })
}

func (a *API) act(r *request, verb calls.Verb) (any, error) {
	do := func(body calls.Request) (*call.Call, error) {
		return r.calls.Act(r.context(), r.who, r.PathValue("id"), verb, body)
	}
	if verb == calls.Accept {
		return a.joining(r, acceptFields, do)
	}
	body, err := r.decodeRequest(verbFields[verb])
	if err != nil {
		return nil, err
	}
	c, err := do(body)
	if err != nil {
		return nil, err
	}
	return callBody{Call: r.view(c)}, nil
}

func (a *API) get(r *request) (any, error) {
	c, quality, err := r.calls.Get(r.Context(), r.who.User, r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	if !r.who.Backend {
		quality = c.QualityForUser(r.who.User, quality)
	}
	out := callBody{Call: r.view(c), Quality: quality}
	if !r.who.Backend {
		out.RecordingsToken, err = a.recordingsToken(r, c)
	}
	return out, err
}

func (a *API) history(r *request) (any, error) {
	var page struct {
		Calls []*call.Call `json:"calls"`
		Next  string       `json:"next,omitempty"`
	}
	q, limit := r.URL.Query(), defaultPage
	live, err := r.flag("live", false)
	if err != nil {
		return nil, err
	}
	if text := q.Get("limit"); text != "" {
		if limit, err = strconv.Atoi(text); err != nil || limit < 1 {
			return nil, calls.Invalid(fmt.Errorf("limit is %.32q, but must be a number from 1", text))
		}
	}
	before := q.Get("before")
	if before != "" {
		id, err := uuid.Parse(before)
		if err != nil {
			return nil, calls.Invalid(errors.New("before must be the ID of a call: next of the previous page"))
		}
		before = id.String()
	}
	limit = min(limit, calls.MaxPage)
	if live {
		page.Calls = slices.DeleteFunc(r.calls.Live(r.who.User), func(c *call.Call) bool { return before != "" && c.ID >= before })
	} else {
		r.calls.Meet(r.context(), r.who)
		page.Calls, err = r.calls.History(r.Context(), r.who.User, before, limit)
	}
	if len(page.Calls) >= limit {
		page.Calls, page.Next = page.Calls[:limit], page.Calls[limit-1].ID
	}
	for i, c := range page.Calls {
		page.Calls[i] = r.view(c)
	}
	return &page, err
}

func (a *API) report(r *request) (any, error) {
	var q call.Quality
	if err := r.decodeFields(&q, qualityFields); err != nil {
		return nil, err
	}
	return r.calls.Report(r.context(), r.who.User, r.PathValue("id"), q)
}

func (a *API) statistics(r *request) (any, error) {
	last := 24 * time.Hour
	if text := r.URL.Query().Get("last"); text != "" {
		var err error
		if last, err = userinput.ParseDuration(text); err != nil || last <= 0 {
			return nil, calls.Invalid(fmt.Errorf("last is %.32q: write it as 15m, 12h or 7d", text))
		}
	}
	sum, err := r.calls.Statistics(r.Context(), r.calls.Now().Add(-last).Truncate(time.Second))
	return struct {
		*store.Statistics
		Database calls.DatabaseStatus `json:"database"`
	}{sum, r.calls.Database()}, err
}

package api

import (
	"errors"
	"net/http"
	"slices"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/services/calls"
	"github.com/meridian-sfu/meridian/services/calls/call"
)

// guestRoutes take a guest's token. A guest has an invitation in one call only, so the routes of calls find no other.
var guestRoutes = []string{
	"GET /v1/inbox", "GET /v1/calls", "GET /v1/calls/{id}", "PUT /v1/calls/{id}/quality", "PUT /v1/calls/{id}/key",
	"POST /v1/calls/{id}/accept", "POST /v1/calls/{id}/leave", "POST /v1/calls/{id}/raise", "POST /v1/calls/{id}/lower",
}

var (
	errNotForGuests = httpapi.Coded(http.StatusForbidden, "forbidden", "a guest may not do this",
		"a guest's token opens the inbox, GET /v1/calls?live=true and the guest's own call; sign in for more")
	errGuestID = calls.Invalid(errors.New("IDs of guest_ and 32 hexadecimal digits are those of guests, and no user can have one"))
)

func (a *API) connect(r *request, device string) (*calls.Inbox, error) {
	if r.id.GuestOf != "" {
		return r.calls.ConnectGuest(r.context(), r.id.GuestOf, r.who, device)
	}
	return r.calls.Connect(r.context(), r.who, device)
}

// checkGuest keeps guests to their routes, and everybody else from acting as a guest.
func (r *request) checkGuest() error {
	switch {
	case r.id.GuestOf == "" && call.IsGuest(r.who.User):
		return errGuestID
	case r.id.GuestOf == "":
		return nil
	case !slices.Contains(guestRoutes, r.Pattern):
		return errNotForGuests
	case r.Pattern == "GET /v1/calls":
		if live, _ := r.flag("live", false); !live {
			return errNotForGuests
		}
	}
	return nil
}

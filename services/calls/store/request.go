package store

import (
	"context"
	"time"

	"github.com/meridian-sfu/meridian/cluster/db/sqldb"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
	"github.com/meridian-sfu/meridian/tenant/account"
)

// Request asks for everything that is set in it, in the order of its fields. Each may be repeated without harm.
type Request struct {
	Now time.Time `json:"now"`
	// Project is the only one that the request reads and changes. All names in the request and in its response are those within the project.
	Project mesh.Project `json:"project,omitempty"`

	Update  *Update  `json:"update,omitempty"` // → Users: all that changed
	Journal *Journal `json:"journal,omitempty"`
	Users   []string `json:"users,omitempty"` // → Users: those that exist
	Calls   *Query   `json:"calls,omitempty"` // → Calls and Qualities

	Links *LinkRequest `json:"links,omitempty"` // → Links

	Accounts *account.Request `json:"accounts,omitempty"` // → Accounts. A request with it asks for nothing else.
	Members  *MemberQuery     `json:"members,omitempty"`  // → Members
	Photo    string           `json:"photo,omitempty"`    // of this user → Photo
	Traces   string           `json:"traces,omitempty"`   // of this ID → Traces

	FirstWebPushKey string `json:"first_web_push_key,omitempty"` // is stored unless there is one
	WebPushKey      bool   `json:"web_push_key,omitempty"`       // → WebPushKey
	// FreshWebPushKey takes the place of FirstWebPushKey if no device has subscribed. Release 0.4 ignores it.
	FreshWebPushKey string `json:"fresh_web_push_key,omitempty"`

	Search *Search `json:"search,omitempty"` // → Found

	Consents   string     `json:"consents,omitempty"`  // of this user → Consents
	Erase      string     `json:"erase,omitempty"`     // this user → Erased
	Delist     *Delisting `json:"delist,omitempty"`    // → Delisted, and Users: all that changed
	Expire     *Retention `json:"expire,omitempty"`    // → More
	Statistics time.Time  `json:"statistics,omitzero"` // of the calls since then → Statistics

	DropAddresses *AddressDrop `json:"drop_addresses,omitempty"` // → Dropped, and Users: all that changed

	// DeleteProject deletes some of the project's rows, except its usage (→ More). It is refused for the default project.
	DeleteProject bool `json:"delete_project,omitempty"`
}

// Response has the results of a Request.
type Response struct {
	Users      []user.User    `json:"users,omitempty"`
	Calls      []call.Record  `json:"calls,omitempty"`
	Qualities  []call.Quality `json:"qualities,omitempty"`
	Links      []Link         `json:"links,omitempty"`
	Found      *Found         `json:"found,omitempty"`
	WebPushKey string         `json:"web_push_key,omitempty"` // private
	Consents   []user.Consent `json:"consents,omitempty"`
	Erased     *Erased        `json:"erased,omitempty"`
	More       bool           `json:"more,omitempty"` // there is more to expire or to delete
	Statistics *Statistics    `json:"statistics,omitempty"`

	Accounts *Accounts `json:"accounts,omitempty"`
	Members  *Members  `json:"members,omitempty"`
	Photo    []byte    `json:"photo,omitempty"`
	Traces   *Traces   `json:"traces,omitempty"`
	Delisted *Delisted `json:"delisted,omitempty"`
	Dropped  *Dropped  `json:"dropped,omitempty"`

	Unaddressed []Unaddressed `json:"unaddressed,omitempty"` // by the Update

	// Full names the list that an edit would have made too long. The user or the link has then not changed.
	Full string `json:"full,omitempty"`

	Narrowed bool `json:"narrowed,omitzero"` // the Update has hidden a presence from somebody, or taken a push address away
	Widened  bool `json:"widened,omitzero"`  // the Update has shortened a block list, or ended "do not disturb"
	Restored bool `json:"-"`                 // the Update has left its user with further marks without names
	// Unconfirmed is set by the node with the SQLite file: the request is done, but a copy of the file from before would not be refused yet.
	Unconfirmed bool `json:"unconfirmed,omitzero"`
}

// Do executes a request. An empty one tests the connection.
//
// With PostgreSQL, Users, Calls, Consents, Statistics and a Journal take one round trip, and an Update takes two, with all that the request reads.
func (s *Store) Do(ctx context.Context, r *Request) (*Response, error) {
	out, sc := new(Response), scope{sqldb.Scope{Engine: s.engine, Project: r.Project}, s.floor}
	k, user := r.kind()
	sweeps := r.Search != nil || r.Erase != "" || r.Delist != nil || r.Expire != nil || !r.Statistics.IsZero() ||
		r.DropAddresses != nil || r.DeleteProject
	if k != sqldb.KindLookUp || len(r.Users) > 0 || r.Calls != nil || !sweeps {
		if err := sc.do(ctx, k, user, func(s *session) error { return s.request(r, out) }); err != nil {
			return nil, err
		}
	}
	if r.Search != nil {
		if err := sc.do(ctx, sqldb.KindScan, "", func(s *session) error { return s.search(r.Search, out) }); err != nil {
			return nil, err
		}
	}
	if r.Erase != "" {
		if err := sc.erase(ctx, r.Erase, r.Now, out); err != nil {
			return nil, err
		}
	}
	if r.Delist != nil {
		if err := sc.delist(ctx, r.Delist, r.Now, out); err != nil {
			return nil, err
		}
	}
	if r.Expire != nil {
		if err := sc.do(ctx, sqldb.KindSweep, "", func(s *session) error { return s.expire(r.Expire, out) }); err != nil {
			return nil, err
		}
	}
	if !r.Statistics.IsZero() {
		if err := sc.do(ctx, sqldb.KindScan, "", func(s *session) error { return s.statistics(r.Statistics, out) }); err != nil {
			return nil, err
		}
	}
	if r.DropAddresses != nil {
		if err := sc.dropAddresses(ctx, r.DropAddresses, r.Now, out); err != nil {
			return nil, err
		}
	}
	if r.DeleteProject {
		var err error
		if out.More, err = sc.delete(ctx); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// kind returns the kind of the work in session.request, and the user that it changes.
func (r *Request) kind() (k sqldb.Kind, user string) {
	switch {
	case r.Journal != nil || r.FirstWebPushKey != "":
		return sqldb.KindJournal, ""
	case r.Update != nil:
		return sqldb.KindUpdate, r.Update.User
	case r.Links.Writes() || r.Accounts.Writes():
		return sqldb.KindJournal, ""
	case r.Members != nil || r.Traces != "":
		return sqldb.KindScan, ""
	case r.Accounts != nil || r.Photo != "" || r.Calls != nil && r.Calls.Key == "" || r.Links != nil || r.Consents != "" || r.WebPushKey:
		return sqldb.KindRead, ""
	}
	return sqldb.KindLookUp, ""
}

// request does the parts of a request that take little time.
func (s *session) request(r *Request, out *Response) error {
	*out = Response{} // an earlier attempt may have left results
	if r.Update != nil {
		if err := s.update(r.Update, r.Now, out); err != nil {
			return err
		}
	}
	if r.Journal != nil {
		s.save(r.Journal)
	}
	if len(r.Users) > 0 {
		s.users(r.Users, out)
	}
	if r.Calls != nil {
		s.calls(r.Calls, out)
	}
	if r.Links != nil {
		if err := s.links(r.Links, r.Now, out); err != nil {
			return err
		}
	}
	if r.Accounts != nil {
		s.accounts(r.Accounts, out)
	}
	if r.Members != nil {
		s.members(r.Members, out)
	}
	if r.Photo != "" {
		s.photo(r.Photo, out)
	}
	if r.Traces != "" {
		if err := s.traces(r.Traces, out); err != nil {
			return err
		}
	}
	if r.FirstWebPushKey != "" {
		s.keepWebPushKey(r.FirstWebPushKey, r.FreshWebPushKey)
	}
	if r.WebPushKey {
		s.secret(webPushKey, &out.WebPushKey)
	}
	if r.Consents != "" {
		s.consents(r.Consents, out)
	}
	if len(s.Waiting) == 0 {
		return s.Ping()
	}
	return nil
}

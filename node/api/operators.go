package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meridian-sfu/meridian/internal/audit"
	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/project"
)

// This file has the routes by which administrators invite, list, change and remove operators.

// Operators is what named operators need of the node.
type Operators struct {
	Store       account.Store // Its errors are of type *httpapi.Error.
	Revocations account.Revocations
	URL         string    // of the console's page; without it nobody signs in
	Provider    *Provider // may be nil
	// Outdated reports whether a restore has ended the access tokens of a time. It may be nil.
	Outdated func(issued time.Time) bool
}

// Operator is a named operator, without secrets.
type Operator struct {
	account.View
	Role
	OIDC           bool `json:"oidc,omitempty"`            // The operator signs in at the identity provider, and has no passkeys.
	ProjectDeleted bool `json:"project_deleted,omitempty"` // The operator needs another role to sign in.
	Held           bool `json:"held,omitempty"`            // after a restore, until the role is set again
}

// OperatorList is the answer of GET /v1/operators.
type OperatorList struct {
	Operators []Operator `json:"operators"`
}

// OperatorInvitee is the body of POST /v1/operators.
type OperatorInvitee struct {
	account.Invitee
	Role      // may be empty for an operator who exists
	OIDC bool `json:"oidc"` // User is the ID that the identity provider has for the person.
}

// InvitedOperator is the answer of POST /v1/operators.
type InvitedOperator struct {
	Operator   Operator      `json:"operator"`
	Invitation *account.Link `json:"invitation,omitempty"` // absent with OIDC
}

var (
	errNoOperator = httpapi.Coded(http.StatusNotFound, "no_operator", "no such operator", "GET /v1/operators and 'meridian operators list' show the operators")
	errNoConsole  = httpapi.Coded(http.StatusConflict, "passkeys_off", "the mesh has no named operators", "set http.admin_token, and console.url or auth.passkeys.url, on all nodes")
	errOtherKind  = httpapi.Coded(http.StatusConflict, "exists", "an operator with this ID exists, and signs in another way", "remove that operator first, or choose another ID")
	errOtherRole  = httpapi.Coded(http.StatusConflict, "exists",
		"an operator with this ID has another role, which an invitation does not change",
		"for a namesake choose another ID; for the same person leave the role out, or change it first")
	errRoleChanged = httpapi.Coded(http.StatusConflict, "changed",
		"somebody else has changed the operator's role meanwhile",
		"nothing was changed; look at the operator, and try again")
	errLastAdmin = httpapi.Coded(http.StatusConflict, "last_administrator", "you are the last administrator who can sign in", "invite another administrator first, and let them sign in")
)

// operators returns the accounts of the operators. To invite or to sign in, use openOperators.
func (a *API) operators() *account.Realm {
	o := a.deps.Operators
	return &account.Realm{
		Project: mesh.DefaultProject, People: account.Operators, Store: o.Store, Revocations: o.Revocations,
		Site: project.Passkeys{URL: o.URL}, Title: "console", Keys: a.consoleKeys(),
	}
}

// openOperators is operators, unless nobody can sign in.
func (a *API) openOperators() (*account.Realm, error) {
	realm := a.operators()
	if realm.Site.URL == "" || realm.Keys == nil {
		return nil, errNoConsole
	}
	return realm, nil
}

func describeOperator(of *account.Account, asking string) Operator {
	o := Operator{View: of.View(asking), Role: roleOf(of.Attributes), OIDC: of.Attributes[issuerAttribute] != ""}
	if o.Held = of.Held; o.OIDC {
		o.InvitedUntil = time.Time{}
		o.Devices = slices.DeleteFunc(o.Devices, func(d account.DeviceView) bool { return time.Since(d.SignedInAt) > providerTTL })
	}
	return o
}

func (a *API) allOperators(ctx context.Context) (all []*account.Account, _ error) {
	for after, more := "", true; more; more = after != "" {
		page, next, err := a.operators().List(ctx, after)
		if err != nil {
			return nil, err
		}
		all, after = append(all, page...), next
	}
	return all, nil
}

func (a *API) listOperators(c *consoleRequest) (any, error) {
	all, err := a.allOperators(c.Context())
	list := OperatorList{[]Operator{}}
	for _, one := range all {
		o := describeOperator(one, "")
		o.ProjectDeleted = a.lacksProject(o.Role)
		list.Operators = append(list.Operators, o)
	}
	slices.SortFunc(list.Operators, func(a, b Operator) int { return cmp.Compare(a.User, b.User) })
	return list, err
}

// auditText names a role in the audit log.
func (r Role) auditText() string {
	return strings.TrimSuffix("role="+r.Role+" project="+r.Project, " project=")
}

func (a *API) inviteOperator(c *consoleRequest) (any, error) {
	var who OperatorInvitee
	if err := c.decode(&who); err != nil {
		return nil, err
	}
	realm, err := a.openOperators()
	if err != nil {
		return nil, err
	}
	if err := a.completeInvitee(c, &who); err != nil {
		return nil, err
	}
	if c.person != nil {
		who.Inviter = string(c.person.Identity)
	}
	link, err := realm.Invite(c.Context(), who.Invitee)
	if errors.Is(err, account.ErrOtherAttributes) {
		return nil, errOtherRole
	} else if err != nil {
		return nil, err
	}
	if who.OIDC { // Nobody gets the code, so the account gets no passkey.
		link = nil
	}
	invited, err := realm.Get(c.Context(), who.User)
	if err != nil {
		return nil, err
	}
	return InvitedOperator{describeOperator(invited, ""), link}, nil
}

// completeInvitee gives an invitee the attributes of its role.
func (a *API) completeInvitee(c *consoleRequest, who *OperatorInvitee) error {
	var issuer string
	if p := a.deps.Operators.Provider; who.OIDC && p == nil {
		return errNoProvider
	} else if who.OIDC {
		if issuer = p.Issuer; who.User == "" {
			return invalidRequest("the person's ID at the identity provider is missing", "give the value of the claim that console.oidc.user_claim names")
		}
	}
	if err := who.Complete(); err != nil {
		return err
	}
	if who.User == "." || who.User == ".." {
		return invalidRequest("the ID cannot be part of a URL", "choose another")
	}
	c.entry.Object = audit.Operator(who.User)
	switch has, err := a.operators().Get(c.Context(), who.User); {
	case errors.Is(err, account.ErrNoAccount) && who.Replace:
		return errNoOperator
	case errors.Is(err, account.ErrNoAccount):
	case err != nil:
		return err
	case who.OIDC != (has.Attributes[issuerAttribute] != ""):
		return errOtherKind
	case who.OIDC:
		return httpapi.Coded(http.StatusConflict, "exists", "this person is an operator already", "change the role, or remove the operator first")
	case who.Role == Role{}:
		who.Role = roleOf(has.Attributes)
	}
	if err := a.checkRole(who.Role); err != nil {
		return err
	}
	if c.entry.Change = who.auditText(); who.Replace {
		c.entry.Change += " replaces passkeys"
	}
	who.Attributes = who.attributes(issuer)
	return nil
}

// changeOperator gives an operator another role, and ends the tokens that have the former one. With any role, it
// confirms an operator who is held.
func (a *API) changeOperator(c *consoleRequest) (any, error) {
	id := c.PathValue("id")
	c.entry.Object = audit.Operator(id)
	var asked struct {
		Role
		Was *Role `json:"was"` // precondition: the role that the sender has seen
	}
	if err := c.decode(&asked); err != nil {
		return nil, err
	}
	next := asked.Role
	if err := a.checkRole(next); err != nil {
		return nil, err
	}
	if c.entry.Change = next.auditText(); next.Role != RoleAdministrator {
		if err := a.mayStepDown(c, id); err != nil {
			return nil, err
		}
	}
	changed, err := a.operators().Change(c.Context(), id, func(o *account.Account) error {
		switch has := roleOf(o.Attributes); {
		case has == next:
		case asked.Was != nil && has != *asked.Was:
			return errRoleChanged
		default:
			o.Attributes = next.attributes(o.Attributes[issuerAttribute])
			o.SignOutEverywhere()
		}
		o.Held = false
		return nil
	})
	if err == nil {
		err = a.withdrawInvitations(c.Context(), id, next)
	}
	if err != nil {
		return nil, ofOperator(err)
	}
	return describeOperator(changed, ""), nil
}

// removeOperator also withdraws the person's open invitations, with which they could return under another name.
func (a *API) removeOperator(c *consoleRequest) (any, error) {
	id := c.PathValue("id")
	c.entry.Object = audit.Operator(id)
	if err := a.mayStepDown(c, id); err != nil {
		return nil, err
	}
	err := a.operators().Delete(c.Context(), id)
	if err == nil || errors.Is(err, account.ErrNoAccount) { // An earlier request may have failed halfway.
		err = cmp.Or(a.withdrawInvitations(c.Context(), id, Role{}), err)
	}
	return nil, ofOperator(err)
}

// withdrawInvitations withdraws the open invitations of operators and of users that an operator could not make in the
// role that is left. It goes through all projects, since an earlier request may have failed halfway.
func (a *API) withdrawInvitations(ctx context.Context, id string, left Role) error {
	if left.Role == RoleAdministrator {
		return nil
	}
	if err := a.operators().WithdrawInvitationsOf(ctx, id); err != nil {
		return err
	}
	withdrawing, ctx := errgroup.WithContext(ctx)
	withdrawing.SetLimit(projectsAtOnce)
	o := a.deps.Operators
	for _, p := range a.deps.Projects.Current().All() {
		if !p.State.Gone() && left != (Role{RoleProjectAdministrator, p.ID.String()}) {
			users := &account.Realm{Project: p.ID, People: account.Users, Store: o.Store, Revocations: o.Revocations}
			withdrawing.Go(func() error { return users.WithdrawInvitationsOf(ctx, actorOperator+id) })
		}
	}
	return withdrawing.Wait()
}

// projectsAtOnce limits the requests to the database that one change of a role has under way.
const projectsAtOnce = 8

func ofOperator(err error) error {
	if errors.Is(err, account.ErrNoAccount) {
		return errNoOperator
	}
	return err
}

// mayStepDown keeps the last administrator from taking their own role away. The admin token may, because it can invite another.
func (a *API) mayStepDown(c *consoleRequest, id string) error {
	if c.person == nil || string(c.person.Identity) != id {
		return nil
	}
	all, err := a.allOperators(c.Context())
	if err != nil || slices.ContainsFunc(all, func(o *account.Account) bool {
		canSignIn := len(o.Passkeys) > 0 || len(o.SignIns) > 0 && a.deps.Operators.Provider.knows(o)
		return o.User != id && canSignIn && !o.Held && roleOf(o.Attributes).Role == RoleAdministrator
	}) {
		return err
	}
	return errLastAdmin
}

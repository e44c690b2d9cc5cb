package api

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/httpapi"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// This file says what the token of a named operator allows. The role is in the token, so the console works while the database is away.

// The roles of named operators.
const (
	RoleAdministrator        = "administrator"         // does all that the console does
	RoleProjectAdministrator = "project-administrator" // does what the token of a project's administrators may, and manages its users
	RoleSupport              = "support"               // reads sessions
)

// Role is what a named operator may do.
type Role struct {
	Role    string `json:"role"`
	Project string `json:"project,omitempty"` // empty for all projects
}

// The attributes of an operator's account, and so of its tokens.
const (
	roleAttribute    = "role"
	projectAttribute = "project"
	issuerAttribute  = "issuer" // of the identity provider, if the operator signs in there
)

// actorOperator precedes the ID of a named operator in the audit log.
const actorOperator = "operator:"

func roleOf(attributes map[string]string) Role {
	return Role{attributes[roleAttribute], attributes[projectAttribute]}
}

func (r Role) attributes(issuer string) map[string]string {
	return map[string]string{roleAttribute: r.Role, projectAttribute: r.Project, issuerAttribute: issuer}
}

// ErrNoRole refuses a request about an operator that names no role.
var ErrNoRole = httpapi.Coded(http.StatusBadRequest, "invalid", "the role is missing", "choose administrator, project-administrator or support")

func (a *API) checkRole(r Role) error {
	switch {
	case r.Role == "":
		return ErrNoRole
	case r.Role != RoleAdministrator && r.Role != RoleProjectAdministrator && r.Role != RoleSupport:
		return invalidRequest(fmt.Sprintf("%.40q is no role", r.Role), "choose administrator, project-administrator or support")
	case r.Role == RoleAdministrator && r.Project != "":
		return invalidRequest("an administrator has all projects", "leave the project out, or choose project-administrator")
	case r.Role == RoleProjectAdministrator && r.Project == "":
		return invalidRequest("a project's administrator needs a project", "name one; 'meridian projects list' shows them")
	case a.lacksProject(r):
		return errNoProject
	}
	return nil
}

// lacksProject reports whether a role names a project that does not exist.
func (a *API) lacksProject(r Role) bool {
	id, err := mesh.ParseProject(r.Project)
	p := a.deps.Projects.Current().Get(id)
	return r.Project != "" && (err != nil || p == nil || p.State.Gone())
}

// consoleKeyID is the issuer of operators' tokens. Its secret is no API key's, so only callerOf accepts them, and nobody else can sign them.
const consoleKeyID = "meridian-console"

// consoleKeyRounds makes it slow to guess a weak admin token from an operator's token.
const consoleKeyRounds = 100_000

// consoleKey is the key that an admin token gives.
type consoleKey struct {
	admin string
	keys  token.Keys
}

// consoleKeys returns the key that signs operators' tokens. A node without an admin token has none.
func (a *API) consoleKeys() token.Keys {
	admin := a.deps.AdminToken()
	if admin == "" {
		return nil
	}
	if k := a.consoleKey.Load(); k != nil && k.admin == admin {
		return k.keys
	}
	secret, err := pbkdf2.Key(sha256.New, admin, []byte("meridian console tokens"), consoleKeyRounds, sha256.Size)
	if err != nil {
		return nil
	}
	k := &consoleKey{admin, token.Keys{consoleKeyID: hex.EncodeToString(secret)}}
	a.consoleKey.Store(k)
	return k.keys
}

var (
	errConsoleToken = httpapi.Coded(http.StatusUnauthorized, "unauthorized", "the operator's token has expired, or was made with another admin token than this node's", "renew it, or sign in again")
	errSignedOut    = httpapi.Coded(http.StatusUnauthorized, "signed_out", "this device was signed out, or the operator's role was changed or taken away", "sign in again")
	errRoleIsGone   = httpapi.Coded(http.StatusUnauthorized, "unauthorized", "the operator's project was deleted", "ask an administrator for another role")
	errNotInRole    = httpapi.Coded(http.StatusForbidden, "forbidden", "your role does not allow that", "ask an administrator of this mesh")
)

// namedCaller returns the sender of a request with an operator's token. With one that does not hold, it is a stranger with a refusal.
func (a *API) namedCaller(r *http.Request) (_ caller, isNamed bool) {
	raw, ok := token.Bearer(r)
	if !ok || a.deps.Operators == nil || !namesConsoleKey(raw) {
		return caller{}, false
	}
	claims, err := token.Verify(a.consoleKeys(), raw, time.Now())
	switch {
	case errors.Is(err, token.ErrUnknownKey) || errors.Is(err, token.ErrMalformed):
		return caller{}, false
	case err != nil || claims.SignIn == "":
		return caller{refusal: errConsoleToken}, true
	}
	if err := a.deps.Operators.Revocations.Check(r.Context(), mesh.DefaultProject, claims.SignIn); errors.Is(err, account.ErrSignedOut) {
		return caller{refusal: errSignedOut}, true
	} else if err != nil {
		return caller{refusal: account.ErrUndecided}, true
	}
	if outdated := a.deps.Operators.Outdated; outdated != nil && outdated(claims.NotBefore) {
		return caller{refusal: errConsoleToken}, true
	}
	has := roleOf(claims.Attributes)
	id, err := mesh.ParseProject(cmp.Or(has.Project, mesh.DefaultProject.String()))
	c := caller{role: roles[has.Role], project: id, everywhere: has.Project == "", actor: actorOperator + string(claims.Identity), person: claims}
	if err != nil || c.role == stranger || a.deps.Projects.Current().Of(id).State.Gone() {
		return caller{refusal: errRoleIsGone}, true
	}
	return c, true
}

// namesConsoleKey reports whether a token claims to be an operator's. Others, such as those of a project's identity provider, are not judged here.
func namesConsoleKey(raw string) bool {
	var claims struct{ Iss string }
	if parts := strings.SplitN(raw, ".", 3); len(parts) == 3 {
		payload, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(payload, &claims) // A malformed token names no key.
	}
	return claims.Iss == consoleKeyID
}

var roles = map[string]role{RoleAdministrator: operator, RoleProjectAdministrator: administrator, RoleSupport: support}

// isAdministrator reports whether a request has the admin token, or is of a named administrator.
func (a *API) isAdministrator(r *http.Request) bool {
	if a.HasAdminToken(r) {
		return true
	}
	c, _ := a.namedCaller(r)
	return c.role == operator
}

// ManagesUsers returns the actor of a request by a named operator, and an error unless that operator may manage the users of a project. Both are
// empty if the request has no operator's token.
func (a *API) ManagesUsers(r *http.Request, id mesh.Project) (actor string, _ error) {
	c, isNamed := a.namedCaller(r)
	if !isNamed {
		return "", nil
	}
	if e := a.refusalOf(r, c, administrator); e != nil {
		return c.actor, e
	}
	if !c.sees(id) {
		return c.actor, errNotInRole
	}
	if c.role == administrator && r.Method != http.MethodGet {
		return c.actor, a.deps.Projects.Current().Admit(id)
	}
	return c.actor, nil
}

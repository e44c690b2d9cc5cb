package account

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// People says whose accounts a realm has.
type People string

// The people. Operators are stored in the default project.
const (
	Users     People = "users"
	Operators People = "operators"
)

// PageRows is the number of rows that a Request for a page returns at most.
const PageRows = 200

// Store keeps the accounts of all realms. Its errors are for the client.
type Store interface {
	Accounts(ctx context.Context, p mesh.Project, r *Request) ([]Row, error)
}

// Request writes at most one row, and then reads those that it selects. It may be repeated. It passes between nodes as JSON.
type Request struct {
	People People `json:"people"`

	ID    string `json:"id,omitempty"`    // selects this row
	User  string `json:"user,omitempty"`  // without an ID, selects this user's
	After string `json:"after,omitempty"` // without both, selects a page of the rows after this ID

	// Put is stored if the row has the version before it. For version 1, neither the ID nor the user may have a row.
	Put *Row `json:"put,omitempty"`
	// Delete deletes the row with the ID, if that has this version.
	Delete int64 `json:"delete,omitempty"`
	// Confirm makes the request fail unless a copy of the database from before it would be refused.
	Confirm bool `json:"confirm,omitempty"`
}

// Writes reports whether the request may change a row. r may be nil.
func (r *Request) Writes() bool { return r != nil && (r.Put != nil || r.Delete != 0) }

// Row is a stored account.
type Row struct {
	ID      string `json:"id"`
	User    string `json:"user"`
	Version int64  `json:"version"`
	Joined  bool   `json:"joined"` // It has a passkey.
	Record  string `json:"record"` // JSON of the Account
}

// Revocations are the ended sign-ins of the mesh, which every node has in memory.
type Revocations interface {
	// Revoke returns nil when the nodes that answer enforce it, and the others will. Otherwise the error is for the client.
	Revoke(ctx context.Context, p mesh.Project, id string) error
	// Check returns ErrSignedOut for an ID that is revoked, and ErrUndecided while this node cannot tell.
	Check(ctx context.Context, p mesh.Project, id string) error
	// Revoked is Check by what this node knows now. It does not block.
	Revoked(p mesh.Project, id string) bool
}

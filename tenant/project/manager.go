package project

import (
	"context"
	"errors"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// The errors of a Manager wrap one of these. Their texts name the cause and the way out, and contain no secret.
var (
	ErrInvalid     = errors.New("invalid project")
	ErrNotFound    = errors.New("no such project")
	ErrConflict    = errors.New("not possible") // The ID is taken, a limit is reached, or projects are not set up.
	ErrUnavailable = errors.New("unavailable")  // The request can be repeated.
)

// Manager changes the projects of the mesh. When a method returns without an error, the change is in Raft, and the nodes that answer have it.
type Manager interface {
	// Create adds a project. It sets State, Created and Version.
	Create(ctx context.Context, p *Project) (*Project, error)
	// Change calls edit with a copy of a project that is not gone, and stores the result. It calls edit again if somebody else has changed the
	// project meanwhile. An error of edit is returned as it is. The State Deleting begins the deletion.
	Change(ctx context.Context, id mesh.Project, edit func(*Project) error) (*Project, error)
}

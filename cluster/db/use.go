package db

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// UseErasures sets Deps.ErasedAt, before Run. It breaks a cycle: the calls know who was erased, and need the database.
func (d *DB) UseErasures(erasedAt func(p mesh.Project, user string) time.Time) {
	d.deps.ErasedAt = erasedAt
}

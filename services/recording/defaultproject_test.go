package recording

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// The requests of a test are for the default project, unless it asks a Scope.

func (n *node) Find(ctx context.Context, id string) (Recording, error) {
	return n.In(mesh.DefaultProject).Find(ctx, id)
}

func (n *node) Stop(ctx context.Context, id string) (Recording, error) {
	return n.In(mesh.DefaultProject).Stop(ctx, id)
}

func (n *node) SetLayout(ctx context.Context, id, layout string) (Recording, error) {
	return n.In(mesh.DefaultProject).SetLayout(ctx, id, layout)
}

func (n *node) UpdateStreams(ctx context.Context, id string, add []compose.Output, remove []string) (Recording, error) {
	return n.In(mesh.DefaultProject).UpdateStreams(ctx, id, add, remove)
}

func (n *node) Delete(ctx context.Context, id string) error {
	return n.In(mesh.DefaultProject).Delete(ctx, id)
}

func (n *node) Open(ctx context.Context, id string) (f storage.File, name string, err error) {
	return n.In(mesh.DefaultProject).Open(ctx, id)
}

func (n *node) OpenFile(ctx context.Context, id, name string) (storage.File, error) {
	return n.In(mesh.DefaultProject).OpenFile(ctx, id, name)
}

func (n *node) Erase(ctx context.Context, user string) (ids []string, err error) {
	return n.EraseIn(ctx, mesh.DefaultProject, user)
}

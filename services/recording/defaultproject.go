package recording

import (
	"context"

	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file has the methods for programs that know only the default project.

// Find is Scope.Find for the default project.
func (s *Service) Find(ctx context.Context, id string) (Recording, error) {
	return s.In(mesh.DefaultProject).Find(ctx, id)
}

// Stop is Scope.Stop for the default project.
func (s *Service) Stop(ctx context.Context, id string) (Recording, error) {
	return s.In(mesh.DefaultProject).Stop(ctx, id)
}

// SetLayout is Scope.SetLayout for the default project.
func (s *Service) SetLayout(ctx context.Context, id, layout string) (Recording, error) {
	return s.In(mesh.DefaultProject).SetLayout(ctx, id, layout)
}

// UpdateStreams is Scope.UpdateStreams for the default project.
func (s *Service) UpdateStreams(ctx context.Context, id string, add []compose.Output, remove []string) (Recording, error) {
	return s.In(mesh.DefaultProject).UpdateStreams(ctx, id, add, remove)
}

// Delete is Scope.Delete for the default project.
func (s *Service) Delete(ctx context.Context, id string) error {
	return s.In(mesh.DefaultProject).Delete(ctx, id)
}

// Open is Scope.Open for the default project.
func (s *Service) Open(ctx context.Context, id string) (f storage.File, name string, err error) {
	return s.In(mesh.DefaultProject).Open(ctx, id)
}

// OpenFile is Scope.OpenFile for the default project.
func (s *Service) OpenFile(ctx context.Context, id, name string) (storage.File, error) {
	return s.In(mesh.DefaultProject).OpenFile(ctx, id, name)
}

// NeedsLinks is Scope.NeedsLinks for the default project.
func (s *Service) NeedsLinks() bool { return s.In(mesh.DefaultProject).NeedsLinks() }

// Erase is EraseIn for the default project.
func (s *Service) Erase(ctx context.Context, user string) (ids []string, err error) {
	return s.EraseIn(ctx, mesh.DefaultProject, user)
}

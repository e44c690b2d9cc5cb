package compose

import (
	"context"
	"path"
	"slices"
)

// freeName returns the name for a file that the output was not asked for, such as that of a second codec. If the job's storage has a file
// there, which may be another recording's, the job's ID becomes part of the name.
func (o *output) freeName(ctx context.Context, name string) string {
	if name == o.Path || o.Store != nil {
		return name
	}
	if found, err := o.store.BeginningWith(ctx, name); err == nil && !slices.Contains(found, name) {
		return name
	}
	return withoutExt(name) + "-" + path.Base(o.run.job.ID) + path.Ext(name)
}

package recording

import (
	"cmp"
	"context"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// fileSet names files that an output may make: one file, or a series with a number or a time between a prefix and an extension.
type fileSet struct {
	prefix    string // the whole name of one file
	extension string // "" for one file
}

// fileSets returns the files that an output may make. A stream has none.
func fileSets(o *compose.Output) (sets []fileSet) {
	switch {
	case o.Format == compose.JPEG && o.Suffix == compose.NoSuffix:
		return []fileSet{{prefix: o.Path + ".jpeg"}}
	case o.Format == compose.JPEG:
		return []fileSet{{o.Path + "_", ".jpeg"}}
	case o.Format == compose.HLS:
		sets = append(sets, fileSet{cmp.Or(o.SegmentPrefix, strings.TrimSuffix(o.Path, path.Ext(o.Path))) + "_", ".ts"})
	}
	for _, name := range []string{o.Path, o.LivePlaylist} {
		if name != "" && path.Dir(name) != o.Directory {
			sets = append(sets, fileSet{prefix: name})
		}
	}
	return sets
}

// memberName matches the files of a series, whose numbers have at least five digits.
var memberName = regexp.MustCompile(`^(.*_)[0-9]{5,}(\.ts|\.jpeg)$`)

// seriesOf returns the series that a file would be part of.
func seriesOf(name string) (series fileSet, ok bool) {
	parts := memberName.FindStringSubmatch(name)
	if parts == nil {
		return series, false
	}
	return fileSet{parts[1], parts[2]}, true
}

func (f fileSet) has(name string) bool {
	if f.extension == "" {
		return name == f.prefix
	}
	series, _ := seriesOf(name)
	return series == f
}

// stored returns the files of the set that a storage has.
func (f fileSet) stored(ctx context.Context, store *storage.Store) ([]string, error) {
	names, err := store.BeginningWith(ctx, f.prefix)
	return slices.DeleteFunc(names, func(name string) bool { return !f.has(name) }), err
}

// bucketKeys name the files that an output is still to write to a bucket of its request. Outputs that would write the same file share a key,
// but only within a project: anybody can name a bucket, also without its credentials.
func (r *Recording) bucketKeys(output int) (keys []string) {
	if o := &r.Request.Job.Outputs[output]; o.Store != nil && !r.Ended() && !r.Request.Kind.rule() {
		for _, set := range fileSets(o) {
			keys = append(keys, r.project().Qualify(strings.Join([]string{o.Store.S3.Endpoint, o.Store.String(), set.prefix, set.extension}, "\x00")))
		}
	}
	return keys
}

// inFolder reports whether a file is in the recording's own folder, where no other recording writes.
func (r *Recording) inFolder(name string) bool { return strings.HasPrefix(name, r.ID+"/") }

// rename gives an output names with the recording's ID.
func (r *Recording) rename(output int) {
	r.Request.Job.Outputs = slices.Clone(r.Request.Job.Outputs)
	r.Request.Job.Outputs[output] = renamed(r.Request.Job.Outputs[output], r.ID)
}

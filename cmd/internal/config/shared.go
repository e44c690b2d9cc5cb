package config

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node"
)

// ErrNoSharedCopy means that a node which follows the shared configuration has lost its data directory.
var ErrNoSharedCopy = errors.New("the node's copy of the shared configuration is missing")

// isOwn reports whether a key describes one machine, and so cannot be shared.
func isOwn(key string) bool {
	return strings.HasPrefix(key, "mesh.") || strings.HasPrefix(key, "node.") && key != "node.drain_deadline" || slices.Contains([]string{
		"data_dir", "keys_file", "http.listen", "http.url", "http.tls.redirect", "http.tls.acme.domains", "dns.listen", "turn.host", "media.addresses",
	}, key)
}

// values returns the keys that are set.
func (f *File) values() map[string]reflect.Value {
	all := map[string]reflect.Value{}
	EachKey(reflect.ValueOf(f).Elem(), "", func(key string, v reflect.Value) {
		if !v.IsZero() {
			all[key] = v
		}
	})
	return all
}

// ParseShared parses the text of a shared configuration.
func ParseShared(text []byte) (File, error) {
	f, err := Parse(text)
	errs, set := []error{err, f.expandPaths()}, f.values()
	for _, key := range configKeys() {
		if set[key].IsValid() && isOwn(key) {
			errs = append(errs, fmt.Errorf("%s: belongs to one machine: set it in that node's own file", key))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return f, fmt.Errorf("the shared configuration: %w", err)
	}
	return f, nil
}

// addShared puts the shared configuration under c.File, which was read from data and the environment. It returns nil for a node without one.
func (s Source) addShared(c *Loaded, data []byte) (*node.SharedConfig, error) {
	if c.File.Mesh.SharedKey == "" {
		return nil, nil
	}
	key, doc, err := s.openShared(&c.File)
	if err != nil {
		return nil, err
	}
	merged, err := ParseShared(doc.Text)
	if err != nil {
		return nil, err
	}
	shared, digests, own := merged.values(), merged.digests(), c.File.values()
	for key, v := range shared {
		if own[key].IsValid() || key == "keys" && c.File.KeyFile != "" { // Decoding would add to a map.
			v.SetZero()
		}
	}
	// The caller has the errors of these.
	_, _, _ = userinput.DecodeYAML(data, &merged, KeysAt), merged.Override(os.Environ()), merged.expandPaths()
	c.File = merged
	translation, inForce := c.Translation, merged.digests()
	return &node.SharedConfig{
		Key: key, Document: doc,
		Overridden: slices.DeleteFunc(configKeys(), func(key string) bool { return !shared[key].IsValid() || digests[key] == inForce[key] }),
		With: func(doc sharedconfig.Document) (node.Config, error) {
			with := s
			with.Shared = doc.Sealed
			next, err := with.load(data, translation)
			if err == nil {
				next, _, err = s.toServe(next, io.Discard)
			}
			return next.Node, err
		},
	}, nil
}

func (f *File) sharedKey() (string, error) {
	text, err := userinput.ReadSecretFile(f.Mesh.SharedKey)
	if err != nil {
		return "", fmt.Errorf("mesh.shared_key_file: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}

func (s Source) openShared(f *File) (key string, doc sharedconfig.Document, err error) {
	if key, err = f.sharedKey(); err != nil {
		return "", doc, err
	}
	sealed, name := s.Shared, filepath.Join(f.DataDir, sharedconfig.FileName)
	if sealed == nil {
		sealed, err = os.ReadFile(name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return "", doc, fmt.Errorf("%w: restore a backup ('meridian restore'), or copy %s from another node, with its owner", ErrNoSharedCopy, name)
	} else if err != nil {
		return "", doc, fmt.Errorf("%w: it must belong to the node's user", err)
	}
	if doc, err = sharedconfig.Open(key, sealed); err != nil {
		return "", doc, fmt.Errorf("%s: %w", name, err)
	}
	return key, doc, nil
}

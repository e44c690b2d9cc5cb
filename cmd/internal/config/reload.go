package config

import (
	"crypto/sha256"
	"encoding/json"
	"io"
	"log/slog"
	"reflect"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/node"
)

// ReadToServe is Read for a node that can be reloaded. It also returns the node's logger, whose level follows reloads.
func (s Source) ReadToServe(logTo io.Writer) (Loaded, *slog.Logger, error) {
	c, err := s.Read()
	if err != nil {
		return c, nil, err
	}
	return s.toServe(c, logTo)
}

func (s Source) toServe(c Loaded, logTo io.Writer) (Loaded, *slog.Logger, error) {
	c.Node.LogLevel, c.Node.Digests = new(slog.LevelVar), c.File.digests()
	c.Node.Reread = func() (node.Config, error) {
		next, _, err := s.ReadToServe(io.Discard)
		return next.Node, err
	}
	log, err := newLogger(logTo, c.Node.LogLevel, c.File.Log.Level, c.File.Log.Format)
	if err != nil {
		return c, nil, cli.UsageError("%s: %w", s.Name(), err)
	}
	return c, log, nil
}

func (f *File) digests() map[string]string {
	all := map[string]string{}
	EachKey(reflect.ValueOf(f).Elem(), "", func(path string, v reflect.Value) {
		text, _ := json.Marshal(v.Interface()) // plain data
		sum := sha256.Sum256(text)
		all[path] = string(sum[:])
	})
	return all
}

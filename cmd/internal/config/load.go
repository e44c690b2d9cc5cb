package config

import (
	"errors"
	"os"
	"reflect"
	"strings"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config/livekitconfig"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/tenant/token"
)

// Load reads and validates a configuration file. Every error names the file and says what to do.
func Load(name string) (node.Config, error) {
	c, err := Source{File: name}.Read()
	return c.Node, err
}

// Loaded is what a source says.
type Loaded struct {
	File        File
	Node        node.Config
	Translation *livekitconfig.Translation // nil for a meridian.yaml
}

// Read reads the source, then the environment, and returns all problems of both.
// With ErrNoSharedCopy, the result has the node's own keys.
func (s Source) Read() (Loaded, error) {
	data, translation, err := s.text()
	if err != nil {
		return Loaded{}, err
	}
	return s.load(data, translation)
}

func (s Source) load(data []byte, translation *livekitconfig.Translation) (c Loaded, err error) {
	c.Translation = translation
	c.File, err = Parse(data)
	if err != nil && reflect.DeepEqual(c.File, File{}) {
		return c, cli.UsageError("%s: %w", s.Name(), err) // nothing was read, so missing keys need not be reported
	}
	errs := []error{err, c.File.Override(os.Environ()), c.File.expandPaths()}
	shared, sharedErr := s.addShared(&c, data)
	keyless := s.AsClient && c.File.KeyFile != ""
	if keyless {
		c.File.KeyFile = ""
	}
	c.Node, err = c.File.NodeConfig()
	c.Node.Trace.URL = traceURL(c.File.Trace.OTLP, os.Getenv)
	c.Node.Sessions.URL = logsURL(c.File.Sessions.OTLP, os.Getenv)
	c.Node.AllowShortSecrets = c.Translation != nil
	c.Node.Shared = shared
	c.Node.Backup.OrOnNodes(c.BackupNode())
	errs = append(errs, err, sharedErr)
	if !keyless && sharedErr == nil { // validation needs the keys
		checked := c.Node
		if err != nil && c.File.KeyFile != "" && checked.Keys == nil { // err already reports the unreadable keys_file
			checked.Keys = token.Keys{"placeholder": strings.Repeat("x", token.MinSecretLength)}
		}
		errs = append(errs, checked.Validate(), leftFromExamples(&c.Node))
	}
	switch err = errors.Join(errs...); {
	case err != nil && c.Translation != nil:
		return c, cli.UsageError("%s, translated to the keys of a meridian.yaml:\n%w", s.Name(), err)
	case err != nil && shared != nil:
		return c, cli.UsageError("the shared configuration, together with %s:\n%w", s.Name(), err)
	case err != nil:
		return c, cli.UsageError("%s:\n%w", s.Name(), err)
	}
	return c, nil
}

package config

import (
	"cmp"
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config/livekitconfig"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// The places that the container image and the systemd unit use.
const (
	SystemFile    = "/etc/meridian/meridian.yaml"
	SystemDataDir = "/var/lib/meridian"
)

var usualConfig, usualDataDir = SystemFile, SystemDataDir // Tests change them.

// ErrMissing is the error for a source without a file, flags or variables.
var ErrMissing = cli.UsageError("--config is missing: configuration file, a meridian.yaml or a livekit.yaml")

// Source is where a node's configuration comes from: a meridian.yaml, or the file, flags and variables of LiveKit's server.
type Source struct {
	File  string
	Flags map[string]string // those of LiveKit's server that were given

	// AsClient leaves keys_file unread, for commands that ask a running node: that outlives an invalid file.
	AsClient bool
	// Shared takes the place of the node's copy of the shared configuration. It is encrypted.
	Shared []byte
}

// AddFlags defines --config and the flags of LiveKit's server.
func (s *Source) AddFlags(cmd *cobra.Command, usage string) {
	s.Flags = map[string]string{}
	cmd.Flags().StringVarP(&s.File, "config", "c", "", usage)
	for _, f := range livekitconfig.Flags() {
		flag := cmd.Flags().VarPF(sourceFlag{f, s.Flags}, f.Name, "", "as for livekit-server: "+cmp.Or(f.Usage, "sets that key"))
		if flag.Hidden = f.Usage == ""; f.Bool {
			flag.NoOptDefVal = "true"
		}
	}
}

// sourceFlag keeps the text of a flag for the translation.
type sourceFlag struct {
	livekitconfig.Flag
	into map[string]string
}

var _ pflag.Value = sourceFlag{}

func (f sourceFlag) String() string { return f.into[f.Name] }

func (f sourceFlag) Set(value string) error {
	if f.Name == "keys" && strings.HasSuffix(value, ":") { // the secret would be taken for the name of a file, and be printed
		return errors.New(`the secret is missing: put both in quotes, as in --keys "key: secret"`)
	}
	if earlier, repeated := f.into[f.Name]; repeated && f.Name == "bind" {
		value = earlier + "," + value
	}
	f.into[f.Name] = value
	return nil
}

func (f sourceFlag) Type() string {
	if f.Bool {
		return "bool"
	}
	return "string"
}

// Name returns how messages call the source.
func (s Source) Name() string {
	if s.WithoutFile() {
		return "the configuration"
	}
	return s.File
}

// text returns the configuration as a meridian.yaml. The translation is nil if it was written as one.
func (s Source) text() ([]byte, *livekitconfig.Translation, error) {
	data, liveKit, err := s.open()
	if err != nil {
		return nil, nil, err
	}
	if !liveKit {
		if len(s.Flags) > 0 {
			return nil, nil, cli.UsageError("--%s is for a livekit.yaml, and %s is a meridian.yaml: set the key there", slices.Min(slices.Collect(maps.Keys(s.Flags))), s.File)
		}
		return data, nil, nil
	}
	t, err := livekitconfig.Translate(livekitconfig.Input{File: data, Flags: s.Flags, Environ: os.Environ(), Addresses: machineAddresses(), DataDir: defaultDataDir})
	if err != nil {
		return nil, nil, cli.UsageError("%s, read as settings of livekit-server:\n%w", s.Name(), err)
	}
	return t.YAML, &t, nil
}

// WithoutFile reports whether flags and variables are the whole configuration. That is also so in a container that has variables in place of the
// file that the image's own command names.
func (s Source) WithoutFile() bool {
	if s.File == usualConfig {
		if _, err := os.Stat(s.File); !errors.Is(err, os.ErrNotExist) {
			return false
		}
	} else if s.File != "" {
		return false
	}
	return s.hasSettings()
}

// hasSettings reports whether flags or variables describe an installation of LiveKit's server.
func (s Source) hasSettings() bool {
	return len(s.Flags) > 0 || livekitconfig.InEnvironment(os.Environ())
}

// open returns the text of the file, if there is one, and whether the source is that of LiveKit's server.
func (s Source) open() (data []byte, liveKit bool, err error) {
	if s.WithoutFile() {
		return nil, true, nil
	}
	if s.File == "" {
		return nil, false, ErrMissing
	}
	switch data, err = os.ReadFile(s.File); {
	case errors.Is(err, os.ErrNotExist):
		return nil, false, cli.UsageError("no configuration file %s: run 'meridian init', copy and edit deploy/meridian.yaml, or try 'meridian dev'", s.File)
	case errors.Is(err, os.ErrPermission):
		return nil, false, cli.UsageError("configuration: %w: run this as the node's user, or with sudo", err)
	case err != nil:
		return nil, false, cli.UsageError("configuration: %w", err)
	}
	root, err := userinput.ParseYAML(data)
	if err != nil { // it may be of either kind
		return nil, false, cli.UsageError("%s: %w", s.File, err)
	}
	return data, (root != nil || s.hasSettings()) && isLiveKitFile(s.File, root), nil
}

// isLiveKitFile tells the two kinds of file apart by their sections. A misspelled section counts for the one that it resembles. If the sections
// do not decide, as in a file with only API keys, it is a meridian.yaml if its name says so or a variable gives the node its ID. root is nil for
// an empty file.
func isLiveKitFile(name string, root *yaml.Node) bool {
	var ours []string
	for _, path := range configKeys() {
		section, _, _ := strings.Cut(path, ".")
		ours = append(ours, section)
	}
	theirs, balance := livekitconfig.Sections(), 0
	for i := 0; root != nil && i < len(root.Content); i += 2 {
		section := userinput.Nearest(root.Content[i].Value, slices.Concat(ours, theirs))
		if slices.Contains(theirs, section) {
			balance++
		}
		if slices.Contains(ours, section) {
			balance--
		}
	}
	if balance != 0 {
		return balance > 0
	}
	return !strings.Contains(strings.ToLower(filepath.Base(name)), "meridian") && fromEnvironment().Node.ID == ""
}

// fromEnvironment returns the keys that variables set.
func fromEnvironment() (f File) {
	_ = f.Override(os.Environ()) // Source.Read reports invalid variables
	return f
}

// defaultDataDir returns the folder of a node that takes the place of LiveKit's server, which has none.
func defaultDataDir(port int) string {
	if dir := fromEnvironment().DataDir; dir != "" {
		return dir
	}
	name := "port-" + strconv.Itoa(port)
	var usual Findings
	if _, err := os.Stat(usualDataDir); err != nil {
		usual.bad("%w", err)
	} else {
		usual.checkDir("data_dir", usualDataDir)
	}
	if home, err := os.UserHomeDir(); err == nil && len(usual.Errs) > 0 {
		return filepath.Join(home, ".local", "state", "meridian", name)
	}
	return filepath.Join(usualDataDir, name)
}

// machineAddresses returns the addresses of the interfaces that are up, as far as the system tells them.
func machineAddresses() (out []livekitconfig.Address) {
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if network, err := netip.ParsePrefix(a.String()); err == nil && i.Flags&net.FlagUp != 0 {
				out = append(out, livekitconfig.Address{Interface: i.Name, Addr: network.Addr()})
			}
		}
	}
	return out
}

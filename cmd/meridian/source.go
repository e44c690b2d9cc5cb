package main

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

	"github.com/meridian-sfu/meridian/cmd/internal/livekitconfig"
	"github.com/meridian-sfu/meridian/internal/userinput"
)

// The places that the container image and the systemd unit use. Tests change them.
var (
	usualConfig  = "/etc/meridian/meridian.yaml"
	usualDataDir = "/var/lib/meridian"
)

var errNoConfig = usageError("--config is missing: configuration file, a meridian.yaml or a livekit.yaml")

// source is where a node's configuration comes from: a meridian.yaml, or the file, flags and variables of LiveKit's server.
type source struct {
	file  string
	flags map[string]string // those of LiveKit's server that were given

	// asClient leaves keys_file unread, for commands that ask a running node: that outlives an invalid file.
	asClient bool
}

// addFlags defines --config and the flags of LiveKit's server.
func (s *source) addFlags(cmd *cobra.Command, usage string) {
	s.flags = map[string]string{}
	cmd.Flags().StringVarP(&s.file, "config", "c", "", usage)
	for _, f := range livekitconfig.Flags() {
		flag := cmd.Flags().VarPF(sourceFlag{f, s.flags}, f.Name, "", "as for livekit-server: "+cmp.Or(f.Usage, "sets that key"))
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

// name returns how messages call the source.
func (s source) name() string {
	if s.withoutFile() {
		return "the configuration"
	}
	return s.file
}

// text returns the configuration as a meridian.yaml. The translation is nil if it was written as one.
func (s source) text() ([]byte, *livekitconfig.Translation, error) {
	data, foreign, err := s.open()
	if err != nil {
		return nil, nil, err
	}
	if !foreign {
		if len(s.flags) > 0 {
			return nil, nil, usageError("--%s is for a livekit.yaml, and %s is a meridian.yaml: set the key there", slices.Min(slices.Collect(maps.Keys(s.flags))), s.file)
		}
		return data, nil, nil
	}
	t, err := livekitconfig.Translate(livekitconfig.Input{File: data, Flags: s.flags, Environ: os.Environ(), Addresses: machineAddresses(), DataDir: defaultDataDir})
	if err != nil {
		return nil, nil, usageError("%s, read as settings of livekit-server:\n%w", s.name(), err)
	}
	return t.YAML, &t, nil
}

// withoutFile reports whether flags and variables are the whole configuration. That is also so in a container that has variables in place of the
// file that the image's own command names.
func (s source) withoutFile() bool {
	if s.file == usualConfig {
		if _, err := os.Stat(s.file); !errors.Is(err, os.ErrNotExist) {
			return false
		}
	} else if s.file != "" {
		return false
	}
	return s.hasSettings()
}

// hasSettings reports whether flags or variables describe an installation of LiveKit's server.
func (s source) hasSettings() bool {
	return len(s.flags) > 0 || livekitconfig.InEnvironment(os.Environ())
}

// open returns the text of the file, if there is one, and whether the source is that of LiveKit's server.
func (s source) open() (data []byte, foreign bool, err error) {
	if s.withoutFile() {
		return nil, true, nil
	}
	if s.file == "" {
		return nil, false, errNoConfig
	}
	switch data, err = os.ReadFile(s.file); {
	case errors.Is(err, os.ErrNotExist):
		return nil, false, usageError("no configuration file %s: copy and edit deploy/meridian.yaml, or try 'meridian dev'", s.file)
	case err != nil:
		return nil, false, usageError("configuration: %w", err)
	}
	root, err := userinput.ParseYAML(data)
	if err != nil { // it may be of either kind
		return nil, false, usageError("%s: %w", s.file, err)
	}
	return data, (root != nil || s.hasSettings()) && isLiveKitFile(s.file, root), nil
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
func fromEnvironment() (f fileConfig) {
	_ = f.override(os.Environ()) // source.read reports invalid variables
	return f
}

// defaultDataDir returns the folder of a node that takes the place of LiveKit's server, which has none.
func defaultDataDir(port int) string {
	if dir := fromEnvironment().DataDir; dir != "" {
		return dir
	}
	name := "port-" + strconv.Itoa(port)
	var usual findings
	if _, err := os.Stat(usualDataDir); err != nil {
		usual.bad("%w", err)
	} else {
		usual.checkDir("data_dir", usualDataDir)
	}
	if home, err := os.UserHomeDir(); err == nil && len(usual.errs) > 0 {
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

// withServe puts "serve" before a command line that has only flags and begins with one of that command. LiveKit's server is started that way.
func withServe(root *cobra.Command, args []string) []string {
	serve, _, err := root.Find([]string{"serve"})
	if err != nil || len(args) == 0 {
		return args
	}
	for i := 0; i < len(args); i++ {
		name, isFlag := strings.CutPrefix(args[i], "--")
		name, _, hasValue := strings.Cut(name, "=")
		switch flag := serve.Flags().Lookup(name); {
		case !isFlag || flag == nil && i == 0:
			return args
		case flag == nil, name == "keys": // serve says what is wrong with an unknown flag, and with keys that lack their quotes
			i = len(args)
		case flag.NoOptDefVal == "" && !hasValue:
			i++
		}
	}
	return append([]string{"serve"}, args...)
}

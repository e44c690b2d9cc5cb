package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Parsing of command lines: unambiguous mistakes are corrected, and errors for others suggest what was meant.

// Dashes lists the characters that word processors substitute for "--".
var Dashes = []string{"—", "–", "-"}

// Normalize replaces -config and —config by --config, if that is a flag, and expands the ~ of --config=~/file, which shells leave.
func Normalize(root *cobra.Command, args []string) []string {
	known := map[string]bool{"help": true, "version": true}
	EachCommand(root, func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) { known[f.Name] = true })
	})
	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "--" {
			break
		}
		for _, dash := range Dashes {
			name, ok := strings.CutPrefix(arg, dash)
			if flag, _, _ := strings.Cut(name, "="); ok && len(flag) > 1 && known[strings.ToLower(flag)] {
				args[i] = "--" + name
				break
			}
		}
		if flag, value, _ := strings.Cut(args[i], "="); strings.HasPrefix(flag, "--") && strings.HasPrefix(value, "~/") {
			if path, err := ExpandHome(value); err == nil {
				args[i] = flag + "=" + path
			}
		}
	}
	return args
}

// EachCommand calls do for c and all commands below it.
func EachCommand(c *cobra.Command, do func(*cobra.Command)) {
	do(c)
	for _, below := range c.Commands() {
		EachCommand(below, do)
	}
}

// ExplainArguments makes every command below root report invalid arguments as usage errors with a suggestion.
func ExplainArguments(root *cobra.Command) {
	cobra.EnableCaseInsensitive = true
	root.SetGlobalNormalizationFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(strings.ToLower(strings.ReplaceAll(name, "_", "-")))
	})
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(newHelpCommand(root))
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return requiredFlags(cmd) }
	EachCommand(root, func(c *cobra.Command) {
		check := c.Args
		c.Args = func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && strings.EqualFold(args[0], "help") {
				return pflag.ErrHelp
			}
			err := check(cmd, args)
			var exit *ExitError
			if err == nil || errors.As(err, &exit) {
				return err
			}
			return unexpected(cmd, args[0])
		}
	})
}

func newHelpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:   "help [command]",
		Short: "Help about any command",
		Args:  cobra.ArbitraryArgs,
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err != nil || len(rest) > 0 {
				return unexpected(cmd, rest[0])
			}
			cmd.InitDefaultHelpFlag()
			return cmd.Help()
		},
	}
}

// unexpected returns the error for an argument that a command does not accept.
func unexpected(cmd *cobra.Command, word string) error {
	if !cmd.HasAvailableSubCommands() {
		var flags []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { flags = append(flags, f.Name) })
		if near := userinput.Nearest(word, flags); near != "" {
			return UsageError("%s: unexpected %q: did you mean --%s?", cmd.CommandPath(), word, near)
		}
		return UsageError("%s: unexpected %q\nsee '%[1]s --help'", cmd.CommandPath(), word)
	}
	var names []string
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() {
			names = append(names, c.Name())
		}
		if slices.Contains(c.SuggestFor, strings.ToLower(word)) || len(word) > 2 && strings.HasPrefix(c.Name(), strings.ToLower(word)) {
			return UsageError("no command %q: did you mean '%s'?", word, c.CommandPath())
		}
	}
	if near := userinput.Nearest(word, names); near != "" {
		return UsageError("no command %q: did you mean '%s %s'?", word, cmd.CommandPath(), near)
	}
	return UsageError("no command %q: the commands are %s\nsee '%s --help'", word, strings.Join(names, ", "), cmd.CommandPath())
}

func flagError(cmd *cobra.Command, err error) error {
	if errors.Is(err, pflag.ErrHelp) {
		return err
	}
	var unknown *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	switch {
	case errors.As(err, &unknown) && mistypedCommand(cmd):
		return unexpected(cmd, cmd.Flags().Arg(0))
	case errors.As(err, &unknown) && len(unknown.GetSpecifiedName()) > 1:
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !f.Hidden {
				names = append(names, f.Name)
			}
		})
		if near := userinput.Nearest(unknown.GetSpecifiedName(), names); near != "" {
			err = fmt.Errorf("%w: did you mean --%s?", err, near)
		}
	case errors.As(err, &invalid) && numberType.MatchString(invalid.GetFlag().Value.Type()):
		err = numberError(invalid.GetFlag(), invalid.GetValue())
	case errors.As(err, &invalid):
		err = fmt.Errorf("--%s: %w", invalid.GetFlag().Name, invalid.Unwrap())
	}
	return UsageError("%w\nsee '%s --help'", err, cmd.CommandPath())
}

var numberType = regexp.MustCompile(`^(bool|u?int\d*|float\d+)$`)

// numberError explains why the text of a numeric or boolean flag was refused. The flag's usage has its unit and range.
func numberError(flag *pflag.Flag, text string) error {
	_, notWhole := strconv.ParseInt(text, 0, 64)
	_, notDecimal := strconv.ParseFloat(text, 64)
	switch {
	case flag.Value.Type() == "bool":
		return fmt.Errorf("--%s: %q is not true or false", flag.Name, text)
	case notWhole == nil, errors.Is(notWhole, strconv.ErrRange), errors.Is(notDecimal, strconv.ErrRange):
		return fmt.Errorf("--%s: %s is out of range (%s)", flag.Name, text, flag.Usage)
	case notDecimal == nil:
		return fmt.Errorf("--%s: %q is not a whole number: write it with digits only (%s)", flag.Name, text, flag.Usage)
	}
	return fmt.Errorf("--%s: %q is not a number", flag.Name, text)
}

// mistypedCommand reports whether the first argument parsed so far can only have been meant as a subcommand.
func mistypedCommand(cmd *cobra.Command) bool {
	args := cmd.Flags().Args()
	if !cmd.HasAvailableSubCommands() || len(args) == 0 {
		return false
	}
	err := cmd.ValidateArgs(args[:1])
	return err != nil && !errors.Is(err, pflag.ErrHelp)
}

// requiredFlags reports missing flags with their descriptions.
func requiredFlags(cmd *cobra.Command) error {
	var missing []error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if len(f.Annotations[cobra.BashCompOneRequiredFlag]) > 0 && !f.Changed {
			missing = append(missing, fmt.Errorf("--%s is missing: %s", f.Name, strings.TrimSuffix(f.Usage, " (required)")))
		}
	})
	if len(missing) > 0 {
		return UsageError("%w\nsee '%s --help'", errors.Join(missing...), cmd.CommandPath())
	}
	if err := cmd.ValidateFlagGroups(); err != nil {
		_, set, _ := strings.Cut(strings.TrimSuffix(err.Error(), "] were all set"), "can be; [")
		return UsageError("%s: use only one of --%s", cmd.CommandPath(), strings.ReplaceAll(set, " ", " and --"))
	}
	return nil
}

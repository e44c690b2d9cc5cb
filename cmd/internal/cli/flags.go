package cli

import (
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Day is the unit "d" of durations.
const Day = 24 * time.Hour

// Takes allows the value of a flag to be given as the only argument: 'meridian serve meridian.yaml'.
func Takes(flag string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return nil
		case len(args) > 1:
			return UsageError("%s takes one argument, not %s\nsee '%[1]s --help'", cmd.CommandPath(), strings.Join(args, " and "))
		case cmd.Flags().Changed(flag):
			return UsageError("%s: %q and --%s exclude each other", cmd.CommandPath(), args[0], flag)
		}
		return cmd.Flags().Set(flag, args[0])
	}
}

// DurationVar defines a flag for a duration in all units allowed in configuration files.
func DurationVar(f *pflag.FlagSet, to *time.Duration, name string, value time.Duration, usage string) {
	*to = value
	f.Var((*userinput.Duration)(to), name, usage)
}

// ParsedVar defines a flag whose text is converted by parse. value is the text of its default.
func ParsedVar[T any](f *pflag.FlagSet, to *T, name, value string, parse func(string) (T, error), usage string) {
	v := &parsedValue[T]{to: to, parse: parse}
	if err := v.Set(value); err != nil {
		panic(err) // our own default
	}
	f.Var(v, name, usage)
}

type parsedValue[T any] struct {
	text  string
	to    *T
	parse func(string) (T, error)
}

func (v *parsedValue[T]) String() string { return v.text }

func (v *parsedValue[T]) Type() string { return "string" }

func (v *parsedValue[T]) Set(text string) (err error) {
	v.text = text
	*v.to, err = v.parse(text)
	return err
}

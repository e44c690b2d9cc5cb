package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

// Services alternate. A turn that fails ends the contest, and the turns before it are printed and saved.
func TestContestKeepsResultsBeforeAnError(t *testing.T) {
	web := t.TempDir()
	t.Setenv("PATH", web)
	t.Setenv("CHROMIUM", os.Args[0])
	require.NoError(t, os.WriteFile(filepath.Join(web, "node"), nil, 0o700))
	require.NoError(t, os.Mkdir(filepath.Join(web, "e2e"), 0o700))
	require.NoError(t, os.MkdirAll(filepath.Join(web, "node_modules", "livekit-client"), 0o700))

	broken := errors.New("broken")
	var dirs []string
	c := contest[string]{
		services: func(dir string) ([]service, error) {
			dirs = append(dirs, dir)
			return []service{{Name: "a"}, {Name: "b"}}, nil
		},
		turn: func(s service, round int, progress func(string)) (*string, error) {
			if progress("measuring"); round == 2 && s.Name == "b" {
				return nil, broken
			}
			return new(fmt.Sprint(s.Name, round)), nil
		},
		table: func(w io.Writer, turns []*string) error {
			_, err := fmt.Fprint(w, len(turns), " turns")
			return err
		},
	}
	var out, progress strings.Builder
	cmd, f := new(cobra.Command), contestFlags{web: web, rounds: 3, out: filepath.Join(web, "out.json")}
	cmd.SetOut(&out)
	cmd.SetErr(&progress)
	require.ErrorIs(t, c.run(cmd, &f), broken)
	require.Equal(t, "3 turns", out.String())
	require.Contains(t, progress.String(), "round 2 of 3, b: measuring")
	var saved []string
	require.NoError(t, cli.ReadJSON(f.out, &saved))
	require.Equal(t, []string{"a1", "b1", "a2"}, saved)
	require.Len(t, dirs, 2)
	for _, dir := range dirs {
		require.NoDirExists(t, dir)
	}
}

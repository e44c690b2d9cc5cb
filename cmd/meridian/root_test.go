package main

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// TOKEN=$(meridian token …) must capture the token.
func TestAnswersGoToStandardOutput(t *testing.T) {
	token, _, err := newRootCommand().Find([]string{"token"})
	require.NoError(t, err)
	require.Equal(t, os.Stdout, token.OutOrStderr())
}

// run calls the program like a shell and returns its output.
func run(args ...string) (string, error) {
	var out bytes.Buffer
	cmd := newRootCommand()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SetArgs(arguments(cmd, args))
	err := cmd.Execute()
	return out.String(), err
}

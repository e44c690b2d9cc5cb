package bench

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBenchOverloadNamesABadFlag(t *testing.T) {
	for _, arg := range []string{"--load=calls", "--shape=", "--capacity=NaN", "--factor=0", "--step=1ms", "--devices=1", "--room-size=0", "--baseline=./missing"} {
		cmd := newOverloadCommand()
		cmd.SetArgs([]string{arg})
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		flag, _, _ := strings.Cut(arg, "=")
		require.ErrorContains(t, cmd.ExecuteContext(t.Context()), flag)
	}
}

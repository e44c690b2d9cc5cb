package sfu

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestCommandQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &Endpoint{commands: newCommandQueue()}
		e.ctx, e.cancel = context.WithCancelCause(t.Context())
		ran := 0
		command := func(i int) func() {
			return func() {
				require.Equal(t, i, ran)
				ran++
			}
		}
		run := func() {
			<-e.commands.waiting
			e.commands.next()()
			synctest.Wait()
		}
		for i := range maxCommands {
			e.do(command(i))
		}
		go e.post(command(maxCommands))
		synctest.Wait()
		require.Equal(t, maxCommands, e.commands.list.Len(), "an event waits for room")
		run()
		require.NoError(t, e.Err())

		e.do(command(-1))
		require.ErrorIs(t, e.Err(), ErrOverloaded)
		for range maxCommands {
			run()
		}
		require.Empty(t, e.commands.waiting)
	})
}

// Command meridian runs a node of a Meridian mesh and the tools around it.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	_ "time/tzdata" // time zones, for TZ in containers that have none

	_ "golang.org/x/crypto/x509roots/fallback" // root certificates, for machines that have none

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	root := newRootCommand()
	root.SetArgs(arguments(root, os.Args[1:]))
	err := root.ExecuteContext(ctx)
	stop()
	if err == nil {
		return
	}
	fmt.Fprintf(os.Stderr, "meridian: %v\n", err)
	if exit, ok := errors.AsType[*cli.ExitError](err); ok {
		os.Exit(exit.Code) //nolint:gocritic // stop was called above
	}
	os.Exit(1)
}

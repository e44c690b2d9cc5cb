package bench

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/fairness"
	"github.com/meridian-sfu/meridian/bench/trunk"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

// trunkNode is the hidden command that runs one side of a cell.
const trunkNode = "trunk-node"

func newBenchCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmarks of Meridian on this machine",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newTrunkCommand(), newFailoverCommand(), newLoadCommand(), newFloorCommand(), newSoakCommand(), newFairnessCommand(), newScenesCommand(), newVoiceCommand(), newCallCommand(), newBillCommand(), newIngressCommand(), newJoinCommand(), newProbeCommand(), newChurnCommand(), newRoomsCommand(), newRingsCommand(), newAudienceCommand(), newOverloadCommand(), newRecordCommand(), newCalibrateCommand(), newRehearseCommand(), newEdgesCommand(), newVerdictsCommand(), &cobra.Command{
		Use:    fairnessNode,
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fairness.Node(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}, &cobra.Command{
		Use:    trunkNode,
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return trunk.Node(cmd.Context(), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	})
	return cmd
}

// Measured time per cell of the matrix, unless set with --duration.
const (
	matrixDuration = 4 * time.Second
	quickDuration  = 1 * time.Second
)

func asUsage(err error) error {
	if err == nil {
		return nil
	}
	return cli.UsageError("%w\nsee 'meridian bench trunk --help'", err)
}

// parseShare parses "2%" or "0.02".
func parseShare(s string) (float64, error) {
	number, isPercent := strings.CutSuffix(strings.TrimSpace(s), "%")
	v, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || math.IsNaN(v) {
		return 0, fmt.Errorf(`%q is not a fraction: write it as 2%% or 0.02`, s)
	}
	if isPercent {
		return v / 100, nil
	}
	if v > 100 {
		return 0, fmt.Errorf(`%q is more than 100%%: write it as 2%% or 0.02`, s)
	}
	if v > 1 {
		return 0, fmt.Errorf(`%q is more than 100%%: write it as %s%% or as a fraction like 0.02`, s, number)
	}
	return v, nil
}

// parseBitrate parses "20M", "500k" or a plain number of bits per second.
func parseBitrate(s string) (int64, error) {
	number, unit := strings.TrimSpace(s), 1.0
	for suffix, u := range map[string]float64{"k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9} {
		if n, ok := strings.CutSuffix(number, suffix); ok {
			number, unit = n, u
			break
		}
	}
	v, err := strconv.ParseFloat(number, 64)
	if err != nil || math.IsNaN(v) || v < 0 || v*unit > 1e12 {
		return 0, fmt.Errorf(`%q is not a rate: write bits per second as 20M or 500k`, s)
	}
	return int64(v * unit), nil
}

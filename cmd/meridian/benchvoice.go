package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/bench/scenes"
)

func newBenchVoiceCommand() *cobra.Command {
	cfg := scenes.DefaultConfig()
	v := scenes.Voice{RTT: 20 * time.Millisecond, Loss: 0.05, Burst: 1, Duration: 50 * time.Second}
	f := scenesFlags{rounds: 2, audio: true}
	cmd := &cobra.Command{
		Use:   "voice",
		Short: "Measure what is heard of a speaker whose path loses packets",
		Long: `Puts a server and two browsers into network namespaces. One speaks behind an emulated path that loses packets, the other listens next to
the server. Reports the share of concealed audio, how long audio was buffered, and what was requested and retransmitted: with redundancy
(each packet repeats the previous one) and without, as for music, encrypted calls, Firefox and Safari. It measures
Meridian and, with --peer, a LiveKit server; the two alternate. Progress goes to
stderr. Needs Linux, root, /dev/net/tun, the ip command, Node and Chromium, and the packages of web/ ('make bench-scenes' installs them).`,
		Example: `  meridian bench voice
  meridian bench voice --rtt 40ms --loss 0.02
  meridian bench voice --burst 2 --peer .tools/livekit-server-v1.13.3`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			self, err := os.Executable()
			if err != nil {
				return err
			}
			cfg.Generator = []string{self, "bench", "load"}
			cfg.Viewer = []string{"node", filepath.Join(f.web, "e2e", "viewer.mjs")}
			cfg.Key, cfg.Secret = devKey, devSecret
			v.Speaker = []string{"node", filepath.Join(f.web, "e2e", "speaker.mjs")}
			if err := v.Validate(); err != nil {
				return usageError("%w\nsee 'meridian bench voice --help'", err)
			}
			return f.listen(cmd, cfg, v, self)
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&f.peer, "peer", "", "program of a LiveKit server to compare with")
	fl.StringVar(&f.web, "web", "web", "folder with the browser scripts and their packages")
	durationVar(fl, &v.RTT, "rtt", v.RTT, "round-trip time of the speaker's path")
	fl.Float64Var(&v.Loss, "loss", v.Loss, "share of the speaker's packets that are lost, 0 to 0.5")
	fl.Float64Var(&v.Burst, "burst", v.Burst, "mean number of consecutive lost packets")
	durationVar(fl, &v.Duration, "duration", v.Duration, "measured time of each run")
	fl.BoolVar(&f.json, "json", false, "print JSON instead of a table")
	return cmd
}

// listen measures the voice over each server, without redundancy and then with it.
func (f *scenesFlags) listen(cmd *cobra.Command, cfg scenes.Config, v scenes.Voice, self string) error {
	var all []*scenes.Heard
	err := f.turns(cmd, cfg, self, func(b *scenes.Bench, round int, s scenes.Server, tell scenes.Progress) error {
		v.Redundant = round == 1
		h, err := b.Listen(cmd.Context(), s, v, tell)
		all = append(all, h)
		return err
	})
	if err != nil {
		return err
	}
	if !f.json {
		return scenes.WriteVoices(cmd.OutOrStdout(), all)
	}
	text, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), string(text))
	return err
}

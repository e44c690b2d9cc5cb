// Package knock is the former name of package reachability.
//
// Deprecated: use package reachability.
package knock

import (
	"log/slog"
	"net"

	"github.com/meridian-sfu/meridian/node/reachability"
)

// The names of package reachability.
const (
	HTTP = reachability.HTTP
	UDP  = reachability.UDP
	TCP  = reachability.TCP
	Path = reachability.Path
)

type (
	// Token is reachability.Token.
	Token = reachability.Token
	// Doors is reachability.Addresses.
	Doors = reachability.Addresses
	// Finding is reachability.Finding.
	Finding = reachability.Finding
	// Findings is reachability.Findings.
	Findings = reachability.Findings
	// Network is reachability.Network.
	Network = reachability.Network //nolint:staticcheck // This package is deprecated, too.
	// Knocker is reachability.Checker.
	Knocker = reachability.Checker
)

// New is reachability.New.
func New(n Network, log *slog.Logger) *Knocker { return reachability.New(n, log) } //nolint:staticcheck // This package is deprecated, too.

// Answer is reachability.Answer.
func Answer(pc net.PacketConn, awaits func(Token) bool) { reachability.Answer(pc, awaits) }

// Judge is reachability.Judge.
func Judge(d Doors, found ...Findings) map[string]string { return reachability.Judge(d, found...) }

// JudgeAlone is reachability.JudgeAlone.
func JudgeAlone(url string, f Findings) map[string]string { return reachability.JudgeAlone(url, f) }

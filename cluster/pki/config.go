package pki

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Config identifies the node and locates its identity files. This package reads these files, and writes the ones a node receives
// when joining.
type Config struct {
	// Node and Region are requested in the certificate. Required.
	Node   mesh.NodeID
	Region mesh.Region
	// CAFile, CertFile and KeyFile are PEM: the trusted mesh CAs, the node's certificate and its key. Required.
	CAFile, CertFile, KeyFile string
	// TokenFile holds a join token. Optional.
	TokenFile string
	// IssuerFile holds an issuer, with which this node certifies others and itself. Optional.
	IssuerFile string
	// RevokedFile stores the latest list of revocations, and that name with ".kept" all that are in force. Required.
	RevokedFile string
	// Seeds are members to join through, as host:port.
	Seeds []string
	// Lifetime is the validity of certificates issued by this node. Default 30 days.
	Lifetime time.Duration
	// Interval is how often files and certificate are checked, and how often another node is asked for new revocations. Default 10
	// s.
	Interval time.Duration
}

// DefaultConfig returns the defaults documented at each field.
func DefaultConfig() Config {
	return Config{Lifetime: 30 * 24 * time.Hour, Interval: 10 * time.Second}
}

package setup

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/node/certificate"
)

// sharedKeyPurpose derives the shared key from the root key. It is part of the format of backups.
const sharedKeyPurpose = "meridian shared key 1"

// Replacement is a new machine that becomes the first node of a mesh whose machines are all lost.
type Replacement struct {
	machine
	// Secrets has the keys that the operator has given, and the shared key that a root key among them gives.
	Secrets []string

	ca *meshnet.CA // of the root key; may be nil
}

// AddFlags defines the flags of the machine, which exclude some others.
func (r *Replacement) AddFlags(cmd *cobra.Command, excluded ...string) {
	others := map[string]bool{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { others[f.Name] = true })
	r.addFlags(cmd, "that of the domain")
	cmd.Flags().StringVar(&r.Domain, "domain", "", "name by which clients reach the mesh (default: the backup's)")
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, name := range excluded {
			if !others[f.Name] {
				cmd.MarkFlagsMutuallyExclusive(name, f.Name)
			}
		}
	})
}

// Prepare checks that the machine has no node, and reads the secret.
func (r *Replacement) Prepare(cmd *cobra.Command) error {
	r.restores = true
	if err := r.prepare(); err != nil {
		return err
	}
	text, err := cli.ReadPasted(cmd, "Paste the root key that 'meridian init' has printed:")
	if err != nil {
		return err
	}
	if r.Secrets = strings.Fields(text); len(r.Secrets) == 0 {
		return cli.UsageError("restore needs --config with the configuration of the node, or --check, " +
			"or on standard input the root key that 'meridian init' has printed")
	}
	if !strings.Contains(text, "mca1.") {
		return nil
	}
	if r.ca, err = meshnet.ParseRootKey(text); err != nil {
		return cli.UsageError("%w", err)
	}
	key, err := r.ca.Secret(sharedKeyPurpose)
	r.Secrets = append(r.Secrets, key)
	return err
}

// ErrWrongSecret means that none of the Secrets opens a backup.
var ErrWrongSecret = cli.UsageError("that secret does not open the backup: give the root key that 'meridian init' " +
	"has printed for this mesh, or the text of its /etc/meridian/shared.key\n" +
	"if the mesh had backup.storage.key, add that after a space, or put the backup's file .key beside it")

// Install makes the machine a node, lets a function restore its data, and starts it. sealed is the shared configuration
// of the backup. After an error before the start, nothing is left on the machine.
func (r *Replacement) Install(
	cmd *cobra.Command, of *backup.Manifest, sealed []byte, fill func(*node.Config) error,
) error {
	key, err := r.sharedKey(sealed)
	if err != nil {
		return err
	}
	if r.Domain = cmp.Or(r.Domain, strings.TrimPrefix(of.Zone, zoneLabel)); r.Domain == "" {
		return cli.UsageError("a backup of release 0.4 does not name the mesh's domain: add --domain")
	}
	if err := r.checkDomain(certificate.ACME{}); err != nil {
		return err
	}
	cmd.Printf("Restoring the mesh of %s. If any node has survived, stop here: docs/runbook/no-leader.md\n", r.Domain)
	if ready, err := r.survey(cmd); !ready {
		return err
	}
	// The root key may be that of a CA which was rotated since, and so must not come back.
	ca, issuer, isNew := r.ca, []byte(nil), r.ca == nil || r.ca.Fingerprint().String() != of.CA
	if isNew {
		ca, issuer, err = config.NewCA()
	} else {
		issuer, err = config.NewIssuer(ca)
	}
	if err != nil {
		return err
	}
	rootKey, err := ca.RootKey()
	if err != nil {
		return err
	}
	r.restored = sealed
	r.fill = func(cfg *node.Config) error {
		if err := fill(cfg); err != nil {
			return errors.Join(err, r.emptyDataDir())
		}
		if isNew { // The list of revoked nodes has the signature of the former CA.
			return os.RemoveAll(cfg.PKI().RevokedFile)
		}
		return nil
	}
	cfg, err := r.install(cmd.Context(), new(draft), &pki.Credentials{Issuer: issuer, SharedKey: key})
	if err != nil {
		return err
	}
	if isNew {
		cmd.Printf(newRootKeyNotice, rootKey)
	}
	startErr := r.start(cmd, cfg)
	line := joinLine{uses: defaultUses, ttl: defaultTTL, systemd: r.isService()}
	return errors.Join(line.print(cmd, cfg, ca), startErr)
}

func (r *Replacement) sharedKey(sealed []byte) (string, error) {
	if sealed == nil {
		return "", cli.UsageError("this mesh is not from 'meridian init': write the configuration of its new " +
			"first node, and restore with --config: docs/operations/backup.md")
	}
	for _, key := range r.Secrets {
		if _, err := sharedconfig.Open(key, sealed); err == nil {
			return key, nil
		}
	}
	return "", ErrWrongSecret
}

// emptyDataDir removes what a failed restore has written. checkVacant has seen that nothing else is there.
func (r *Replacement) emptyDataDir() error {
	entries, err := os.ReadDir(r.DataDir)
	for _, e := range entries {
		if r.isData(e) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(r.DataDir, e.Name())))
		}
	}
	return err
}

const newRootKeyNotice = `
The mesh has a new CA. Its root key is shown only now: put it into your password manager, to revoke nodes.
Keep the secret that you have just given too: it opens the backups, also the later ones.
  %s

`

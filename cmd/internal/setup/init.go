package setup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cluster/sharedconfig"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/cmd/internal/config"
	"github.com/meridian-sfu/meridian/node/certificate"
	"github.com/meridian-sfu/meridian/services/calls/push"
	"github.com/meridian-sfu/meridian/tenant/account"
	"github.com/meridian-sfu/meridian/tenant/project"
	"github.com/meridian-sfu/meridian/tenant/token"
)

func newInitCommand() *cobra.Command {
	var m machine
	var acme certificate.ACME
	var first string
	cmd := &cobra.Command{
		Use:        "init --domain NAME",
		SuggestFor: []string{"setup", "install", "create"},
		Short:      "Make this machine the first node of a new mesh",
		Long: `Creates the mesh's CA, an API key, the admin token, the seal key and this node's configuration. It prints the DNS records and ports that
the mesh needs, the address of the console, the first invitation to the web app, and the line that joins further machines. If a check fails,
nothing is installed. The CA's root key is printed once and stored nowhere, so do not send the output to a log.
It is the one secret to keep: it also opens the daily backups, which every node gets.

The nodes get their TLS certificates from Let's Encrypt, whose terms you thereby accept. For a private network, a proxy in front or your own
certificates, write the configuration by hand: docs/tutorials/two-machines.md.`,
		Example: "  meridian init --domain call.example.org --dry-run\n  sudo meridian init --domain call.example.org --systemd",
		Args:    cli.Takes("domain"),
		RunE:    func(cmd *cobra.Command, _ []string) error { return m.init(cmd, acme, first) },
	}
	m.addFlags(cmd, "that of the domain")
	cmd.Flags().StringVar(&m.Domain, "domain", "", "name by which clients reach the mesh (required)")
	cmd.Flags().StringVar(&acme.Email, "email", "", "contact for the certificate authority")
	cmd.Flags().StringVar(&acme.Directory, "acme-directory", "", "URL of another certificate authority than Let's Encrypt")
	cmd.Flags().StringVar(&first, "invite", "Admin", `name of the first person who signs in with a passkey; "" leaves passkeys off`)
	_ = cmd.MarkFlagRequired("domain")
	return cmd
}

func (m *machine) init(cmd *cobra.Command, acme certificate.ACME, first string) error {
	if err := m.checkDomain(acme); err != nil {
		return err
	}
	if err := (&account.Invitee{Name: first}).Complete(); err != nil && first != "" {
		return cli.UsageError("--invite: %w", err)
	}
	if err := m.prepare(); err != nil {
		return err
	}
	if ready, err := m.survey(cmd); !ready {
		return err
	}
	return m.found(cmd, acme, first)
}

// checkDomain gives the domain one spelling, and checks that certificates can be ordered for it.
func (m *machine) checkDomain(acme certificate.ACME) error {
	if _, host, isURL := strings.Cut(m.Domain, "://"); isURL {
		m.Domain = host
	}
	m.Domain = strings.ToLower(strings.Trim(m.Domain, " ./"))
	acme.Domains = []string{m.Domain}
	if err := errors.Join(acme.Problems()...); err != nil {
		flags := strings.NewReplacer("domains:", "--domain:", "email:", "--email:", "directory:", "--acme-directory:")
		return cli.UsageError("%s", flags.Replace(err.Error()))
	}
	return nil
}

// survey checks the DNS records of a first node, and finds its address and region. It reports whether to install it.
func (m *machine) survey(cmd *cobra.Command) (ready bool, _ error) {
	ctx := cmd.Context()
	cmd.Print(m.records(), ports)
	err := m.findAddress(ctx)
	if m.dryRun && err != nil {
		cmd.Println(err)
		return false, nil
	}
	if err == nil {
		m.Local, err = sourceAddress(ctx, m.Address)
	}
	if err == nil && !m.skipChecks && !m.dryRun {
		err = m.checkDelegation(ctx)
	}
	if err == nil {
		err = m.locate(cmd)
	}
	return err == nil && !m.dryRun, err
}

// found creates the mesh's secrets and its first node.
func (m *machine) found(cmd *cobra.Command, acme certificate.ACME, first string) error {
	ca, issuer, err := config.NewCA()
	if err != nil {
		return err
	}
	rootKey, err := ca.RootKey()
	if err != nil {
		return err
	}
	key, err := ca.Secret(sharedKeyPurpose)
	if err != nil {
		return err
	}
	apiSecret := newSecret()
	shared := fmt.Appendf(nil, firstShared, apiSecret, newSecret(), acme.Email, acme.Directory, newSecret(),
		push.NewWebPushKey())
	var invitation *account.Link
	if first != "" {
		users := &account.Realm{People: account.Users, Site: project.Passkeys{URL: "https://" + m.Domain}, Keys: token.Keys{"app": apiSecret}}
		if invitation, err = account.FirstInvitation(users, first); err != nil {
			return cli.UsageError("--domain: %w; or leave passkeys off with --invite ''", err)
		}
		shared = fmt.Appendf(shared, withPasskeys, users.Site.URL)
	}
	doc, err := sharedconfig.Seal(key, 1, shared)
	if err != nil {
		return err
	}
	cfg, err := m.install(cmd.Context(), new(draft), &pki.Credentials{Issuer: issuer, SharedKey: key, SharedConfig: doc.Sealed})
	if err != nil {
		return err
	}
	cmd.Printf(rootKeyNotice, rootKey) // before the start, which takes long enough to be interrupted
	startErr := m.start(cmd, cfg)
	show := "sudo meridian config show"
	if m.configFile() != config.SystemFile {
		show = "meridian config show --config " + shellWord(m.configFile())
	}
	cmd.Printf(summary, m.Domain, m.Zone(), show, cfg.Backup.Storage.Folder)
	if invitation != nil {
		cli.PrintInvitation(cmd.OutOrStdout(), invitation)
		cmd.Printf("Invite others with: %s NAME\n\n", strings.Replace(show, "config show", "users invite", 1))
	}
	line := joinLine{uses: defaultUses, ttl: defaultTTL, systemd: m.isService()}
	return errors.Join(line.print(cmd, cfg, ca), startErr)
}

func newSecret() string { return strings.ToLower(rand.Text() + rand.Text()) }

const firstShared = `# The configuration that all nodes share. docs/reference/configuration.md has the keys.
keys:
  app: %s
http:
  admin_token: %s
  tls:
    mode: acme
    acme:
      wildcard: true
      email: %q
      directory: %q
projects:
  seal_key: %s
calls:
  push:
    web_push_key: %q
`

const withPasskeys = `auth:
  passkeys:
    url: %q
`

const rootKeyNotice = `
The root key is the one secret to keep. No node has it, and it is shown only now: put it into your password manager.
'meridian restore' needs it to open a backup, and 'meridian ca revoke --root-key' to revoke a node.
  %s

`

const summary = `
Console:                 https://%s/console
URL for apps:            wss://%s
Admin token and API key: %s
Encrypted backups:       daily, on every node in %s. Copy them elsewhere, or set backup.storage.s3.

`

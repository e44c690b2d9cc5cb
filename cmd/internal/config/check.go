package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meridian-sfu/meridian/cluster/pki"
	"github.com/meridian-sfu/meridian/cmd/internal/cli"
	"github.com/meridian-sfu/meridian/geo"
	"github.com/meridian-sfu/meridian/internal/disk"
	"github.com/meridian-sfu/meridian/internal/meshnet"
	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/node"
	"github.com/meridian-sfu/meridian/node/certificate"
)

// expiresSoon is the remaining validity below which a certificate without automatic renewal causes a warning.
const expiresSoon = 14 * cli.Day

// Findings collects the problems found in the files of a configuration.
type Findings struct {
	Errs      []error
	Warnings  []string
	createsCA bool // the issuer does not exist yet, because the node creates it at its first start
}

func (r *Findings) bad(format string, args ...any) {
	r.Errs = append(r.Errs, Locate(fmt.Errorf(format, args...)))
}

func (r *Findings) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// CheckFiles checks every file that a valid configuration refers to.
func CheckFiles(f *File, cfg *node.Config) Findings {
	var r Findings
	r.checkSecret("keys_file", f.KeyFile)
	r.checkSecret("mesh.key", cfg.Mesh.KeyFile)
	r.checkSecret("mesh.shared_key_file", f.Mesh.SharedKey)
	r.checkSecret("mesh.issuer", cfg.Mesh.IssuerFile)
	r.checkSecret("calls.push.apns.key_file", cfg.Calls.Push.APNs.KeyFile)
	r.checkSecret("calls.push.fcm.credentials_file", cfg.Calls.Push.FCM.CredentialsFile)
	r.checkDir("data_dir", cfg.DataDir)
	r.checkAuditFile(f.Audit.File)
	if cfg.Geo.Database != "" {
		if _, err := geo.Open(cfg.Geo.Database); err != nil {
			r.bad("geo.database: %w", err)
		}
	}
	var err error
	if r.createsCA, err = f.needsCA(); err != nil {
		r.bad("%w", err)
	} else if !r.createsCA {
		r.checkIdentity(cfg)
	}
	r.checkClientCertificate(f, cfg)
	if text := cfg.PlaceWarning(); text != "" {
		r.warn("%s", text)
	}
	r.Warnings = append(r.Warnings, cfg.WebhookWarnings()...)
	return r
}

// CheckStart builds a node from a valid configuration, next to the one that may be running.
func (r *Findings) CheckStart(ctx context.Context, cfg node.Config) {
	if r.createsCA {
		cfg.Mesh.IssuerFile = ""
	}
	running, err := CheckData(cfg)
	if err != nil {
		r.bad("data_dir: %w", err)
	}
	if err := disk.Check(cfg.DataDir); errors.Is(err, disk.ErrLow) {
		r.warn("data_dir: %s", err)
	} else if err != nil && len(r.Errs) == 0 {
		r.bad("data_dir: %w", err)
	}
	if len(r.Errs) == 0 { // otherwise it would report the same errors again
		if err := node.DryRun(cfg); err != nil {
			r.bad("%w", err)
			return
		}
	}
	if running {
		return // the ports are in use by the node itself
	}
	for _, err := range node.DryRunPorts(ctx, cfg) {
		if errors.Is(err, fs.ErrPermission) { // the service manager may have permissions that this shell lacks
			r.warn("%s", err)
			continue
		}
		r.bad("%w", err)
	}
}

// CheckData is node.DryRunData, and also fails if the running node is another one. Its Raft log is locked, so its certificate tells.
func CheckData(cfg node.Config) (running bool, err error) {
	if running, err = node.DryRunData(cfg); !running {
		return false, err
	}
	enrollment := cfg.PKI()
	if err := enrollment.Usable(); errors.Is(err, pki.ErrOtherNode) {
		return true, fmt.Errorf("%s is in use, and %w: correct node.id or data_dir", cfg.DataDir, err)
	}
	return true, nil
}

// checkSecret warns about a file with a secret that other users can read. Missing files are reported elsewhere.
func (r *Findings) checkSecret(key, name string) {
	if name == "" {
		return
	}
	info, err := os.Stat(name)
	if err == nil && info.Mode().Perm()&0o004 != 0 {
		r.warn("%s: others can read %s: chmod o-r %s", key, name, name)
	}
}

// checkAuditFile checks that the audit log can be opened for appending, or created.
func (r *Findings) checkAuditFile(name string) {
	if name == "" {
		return
	}
	file, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
	switch {
	case err == nil:
		_ = file.Close()
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(filepath.Dir(name)); err != nil {
			r.bad("audit.file: %w: create the folder; the node creates the file", err)
			return
		}
		r.checkDir("audit.file", filepath.Dir(name))
	default:
		r.bad("audit.file: %w", err)
	}
}

// checkDir checks that this user can write to a folder, or create it.
func (r *Findings) checkDir(key, dir string) {
	at := dir
	info, err := os.Stat(at)
	for errors.Is(err, fs.ErrNotExist) && filepath.Dir(at) != at { // the node will create it: check its parent
		at = filepath.Dir(at)
		info, err = os.Stat(at)
	}
	switch {
	case err != nil:
		r.bad("%s: %w", key, err)
		return
	case !info.IsDir():
		r.bad("%s: %s is not a folder", key, at)
		return
	}
	probe, err := os.CreateTemp(at, ".meridian-check-")
	if err != nil {
		r.bad("%s: %s is not writable for this user: %w", key, at, err)
		return
	}
	_ = probe.Close()
	_ = os.Remove(probe.Name())
}

// checkIdentity checks the node's certificate, or the means to get one.
func (r *Findings) checkIdentity(cfg *node.Config) {
	m := cfg.Mesh
	enrollment := cfg.PKI()
	err := enrollment.Usable()
	renews := m.IssuerFile != "" || m.JoinTokenFile != ""
	switch {
	case err == nil:
		id, err := meshnet.LoadIdentity(m.CAFile, m.CertFile, m.KeyFile)
		if err == nil && time.Until(id.NotAfter()) < expiresSoon && !renews {
			r.warn("mesh.cert: %s expires on %s", m.CertFile, id.NotAfter().Format(time.DateOnly))
		}
	case !renews && errors.Is(err, fs.ErrNotExist):
		r.bad("mesh: %w: create a token with 'meridian ca token' and set mesh.join_token_file, or copy files created by 'meridian ca issue'", err)
	case !renews:
		r.bad("mesh: %w", err)
	default:
		if errors.Is(err, pki.ErrOtherNode) {
			r.warn("mesh.cert: %s: unless you are renaming the node, correct node.id or data_dir", err)
		}
		for key, name := range map[string]string{"mesh.ca": m.CAFile, "mesh.cert": m.CertFile, "mesh.key": m.KeyFile} { // the node writes these files
			if dir := filepath.Dir(name); dir != filepath.Clean(cfg.DataDir) {
				r.checkDir(key, dir)
			}
		}
		r.checkJoinMeans(cfg)
	}
}

// checkJoinMeans checks the means by which a node without a valid certificate gets one: its issuer, or else its join token.
func (r *Findings) checkJoinMeans(cfg *node.Config) {
	if name := cfg.Mesh.IssuerFile; name != "" {
		text, err := userinput.ReadFile(name)
		if err != nil {
			r.bad("mesh.issuer: %w", err)
			return
		}
		issuer, err := meshnet.ParseIssuer(text)
		switch {
		case err != nil:
			r.bad("mesh.issuer: %s: %w", name, err)
		case time.Now().After(issuer.NotAfter()):
			r.bad("mesh.issuer: %s expired on %s: create a new one with 'meridian ca issuer'", name, issuer.NotAfter().Format(time.DateOnly))
		case time.Until(issuer.NotAfter()) < expiresSoon:
			r.warn("mesh.issuer: %s expires on %s: create a new one with 'meridian ca issuer'", name, issuer.NotAfter().Format(time.DateOnly))
		}
		return
	}
	text, err := userinput.ReadFile(cfg.Mesh.JoinTokenFile)
	if err != nil {
		r.bad("mesh.join_token_file: %w", err)
		return
	}
	token, err := pki.ParseToken(string(text))
	switch {
	case err != nil:
		r.bad("mesh.join_token_file: %s: %w", cfg.Mesh.JoinTokenFile, err)
	case time.Now().After(token.Expiry()):
		r.bad("mesh.join_token_file: the token expired on %s: create a new one with 'meridian ca token --region %s'",
			token.Expiry().Format(time.DateTime), cfg.Region)
	case !token.Admits(cfg.Region):
		r.bad("mesh.join_token_file: the token is for region %s, but node.region is %s", token.Region, cfg.Region)
	case len(cfg.Mesh.Seeds) == 0:
		r.bad("mesh.seeds: name a node to join through with the token")
	}
}

// checkClientCertificate checks the files of http.tls.
func (r *Findings) checkClientCertificate(f *File, cfg *node.Config) {
	if cfg.HTTP.TLS.Mode != node.TLSFiles {
		return
	}
	r.checkSecret("http.tls.key", f.HTTP.TLS.Key)
	certPEM, keyPEM, err := cfg.HTTP.TLS.Read()
	if err != nil {
		r.bad("http.tls: %w", err)
		return
	}
	cert, err := certificate.Parse(certPEM, keyPEM)
	if err != nil {
		r.bad("http.tls.cert, http.tls.key: %w", err)
		return
	}
	for _, refusal := range certificate.Refusals(cert, ClientHosts(cfg), nil, time.Now()) {
		r.warn("http.tls.cert: clients will reject %s: %s", f.HTTP.TLS.Cert, refusal.Text)
	}
	if left := time.Until(cert.Leaf.NotAfter); left > 0 && left < expiresSoon {
		r.warn("http.tls.cert: %s expires on %s", f.HTTP.TLS.Cert, cert.Leaf.NotAfter.Format(time.DateOnly))
	}
}

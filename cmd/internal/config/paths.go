package config

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/meridian-sfu/meridian/cmd/internal/cli"
)

// Paths returns the keys whose values are files or folders.
func (f *File) Paths() map[string]*string {
	return map[string]*string{
		"data_dir": &f.DataDir, "keys_file": &f.KeyFile, "geo.database": &f.Geo.Database, "audit.file": &f.Audit.File, "node.rollout_file": &f.Node.RolloutFile,
		"mesh.ca": &f.Mesh.CA, "mesh.cert": &f.Mesh.Cert, "mesh.key": &f.Mesh.Key,
		"mesh.join_token_file": &f.Mesh.JoinToken, "mesh.issuer": &f.Mesh.Issuer, "mesh.shared_key_file": &f.Mesh.SharedKey,
		"http.tls.cert": &f.HTTP.TLS.Cert, "http.tls.key": &f.HTTP.TLS.Key,
		"calls.push.apns.key_file": &f.Calls.Push.APNs.KeyFile, "calls.push.fcm.credentials_file": &f.Calls.Push.FCM.CredentialsFile,
		"recording.storage.folder": &f.Recording.Storage.Folder, "backup.storage.folder": &f.Backup.Storage.Folder,
	}
}

// expandPaths applies cli.ExpandHome to every path of the configuration.
func (f *File) expandPaths() error {
	paths := f.Paths()
	var errs []error
	for _, key := range configKeys() {
		if path := paths[key]; path != nil {
			expanded, err := cli.ExpandHome(*path)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", key, err))
				continue
			}
			*path = expanded
		}
	}
	return errors.Join(errs...)
}

// Locate adds the absolute path to an error about a relative one. err may be nil.
func Locate(err error) error {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || failed.Path == "" || filepath.IsAbs(failed.Path) {
		return err
	}
	tried, unknown := filepath.Abs(failed.Path)
	if unknown != nil {
		return err
	}
	return fmt.Errorf("%w (tried %s: a relative path starts at the working directory)", err, tried)
}

package config

import (
	"github.com/meridian-sfu/meridian/node/backup"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

type backupSection struct {
	Storage struct {
		// The directory that gets the backups, such as `/var/backups/meridian`. It is not used if there is a bucket.
		// Without either, a mesh with a key keeps backups in `data_dir/backups` of every fixed node.
		Folder string `yaml:"folder"`
		// A key that encrypts the backups: 32 bytes as hex or base64. `openssl rand -hex 32` makes one. Keep a copy outside the mesh.
		// Default: one derived from `mesh.shared_key_file`, else from `projects.seal_key`. A mesh with neither needs this.
		Key string    `yaml:"key"`
		S3  s3Section `yaml:"s3"`
	} `yaml:"storage"`
	// The time between two backups, at least 1m. `0s` turns them off.
	Every *Duration `yaml:"every"`
	// How many complete backups are kept.
	Keep *int `yaml:"keep"`
	// Leaves out the files of recordings, but keeps their list.
	WithoutRecordings bool `yaml:"without_recordings"`
}

func (s *backupSection) to(c *backup.Schedule) {
	c.Storage = storage.Config{Folder: s.Storage.Folder, Key: s.Storage.Key, S3: s.Storage.S3.config()}
	c.WithoutRecordings = s.WithoutRecordings
	set((*Duration)(&c.Every), s.Every)
	set(&c.Keep, s.Keep)
}

// BackupNode is node.Config.Stores, with the shared key also if the node has lost its copy of the shared configuration.
func (c *Loaded) BackupNode() backup.Node {
	n := c.Node.Stores()
	if n.SharedKey == "" && c.File.Mesh.SharedKey != "" {
		n.SharedKey, _ = c.File.sharedKey() // Without it, backup.ErrEncrypted names the file.
	}
	return n
}

// BackupSecrets returns what the key of scheduled backups may be derived from.
func (c *Loaded) BackupSecrets() []string { return new(c.BackupNode()).Secrets() }

package config

import "github.com/meridian-sfu/meridian/services/recording/storage"

type s3Section struct {
	// The URL of an S3-compatible service. It may have a path. Default: Amazon S3.
	Endpoint string `yaml:"endpoint"`
	// The region of the bucket. Default: the node asks the service.
	Region string `yaml:"region"`
	// The name of a bucket that exists. With it, files go to S3.
	Bucket string `yaml:"bucket"`
	// A key prefix in the bucket.
	Prefix string `yaml:"prefix"`
	// The ID of the access key for the bucket. Default: `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, else `~/.aws/credentials`.
	AccessKey string `yaml:"access_key"`
	// The secret of that access key.
	Secret string `yaml:"secret"`
	// Always puts the bucket into the path of URLs. Without it, services that are known to want the bucket in the host name get it
	// there.
	PathStyle bool `yaml:"path_style"`
	// Asks the machine's metadata service for credentials if there are no others.
	InstanceRole bool `yaml:"instance_role"`
}

func (b *s3Section) config() storage.S3Config {
	return storage.S3Config{
		Endpoint: b.Endpoint, Region: b.Region, Bucket: b.Bucket, Prefix: b.Prefix, AccessKey: b.AccessKey, Secret: b.Secret, PathStyle: b.PathStyle,
		InstanceRole: b.InstanceRole,
	}
}

package api

import (
	"errors"
	"net/url"

	"github.com/livekit/protocol/livekit"
	"google.golang.org/protobuf/proto"

	"github.com/meridian-sfu/meridian/services/recording"
	"github.com/meridian-sfu/meridian/services/recording/compose"
	"github.com/meridian-sfu/meridian/services/recording/storage"
)

// This file converts the parts of egress requests that say where files go: their names and their storage.

// stored is an output with a place in a storage.
type stored interface {
	proto.Message
	GetS3() *livekit.S3Upload
}

// addStored adds an output after checking its storage and paths, which are given by their fields. No manifest is ever written.
func addStored(job *compose.Job, o compose.Output, m stored, at, fields string, paths map[string]string) error {
	if err := onlyFields(m, at, fields+" s3 disable_manifest"); err != nil {
		return err
	}
	if s := m.GetS3(); s != nil {
		if err := onlyFields(s, at+"s3.", "access_key secret session_token region endpoint bucket force_path_style metadata tagging content_disposition"); err != nil {
			return err
		}
		if s.Bucket == "" || s.AccessKey == "" || s.Secret == "" { // the node's own credentials go to its own storage only
			return invalidField(at+"s3", errors.New("needs bucket, access_key and secret; or leave it out for the server's storage"))
		}
		metadata := url.Values{}
		for key, value := range s.Metadata {
			metadata.Set(key, value)
		}
		o.Store = &storage.Config{S3: storage.S3Config{
			Endpoint: s.Endpoint, Region: s.Region, Bucket: s.Bucket, AccessKey: s.AccessKey, Secret: s.Secret, SessionToken: s.SessionToken, PathStyle: s.ForcePathStyle,
			Metadata: metadata.Encode(), Tagging: s.Tagging, ContentDisposition: s.ContentDisposition,
		}}
		if err := o.Store.Validate(); err != nil {
			return invalidField(at+"s3", err)
		}
	}
	for field, name := range paths {
		if err := recording.CheckPath(name, o.Store == nil); err != nil {
			return invalidField(at+field, err)
		}
	}
	job.Outputs = append(job.Outputs, o)
	return nil
}

func readOriginal(job *compose.Job, m interface {
	stored
	GetFilepath() string
}, at string,
) error {
	return addStored(job, compose.Output{Format: compose.Original, Path: m.GetFilepath()}, m, at, "filepath", map[string]string{"filepath": m.GetFilepath()})
}

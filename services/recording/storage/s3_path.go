package storage

import (
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// belowPath sends requests to a service whose endpoint has a path, such as Supabase's /storage/v1/s3. minio-go knows no such endpoint,
// and a signature covers the path, so each request is signed again.
type belowPath struct {
	path        string
	credentials *credentials.Credentials
	next        http.RoundTripper
}

func (t *belowPath) RoundTrip(r *http.Request) (*http.Response, error) {
	// "AWS4-HMAC-SHA256 Credential=KEY/DATE/REGION/s3/aws4_request, …" has the region, which minio-go may have asked the service for.
	scope, _, _ := strings.Cut(r.Header.Get("Authorization"), "/s3/aws4_request")
	region := scope[strings.LastIndexByte(scope, '/')+1:]
	v, err := t.credentials.GetWithContext(nil) // minio-go has just fetched them
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	r = r.Clone(r.Context())
	r.URL.Path = t.path + r.URL.Path
	r.URL.RawPath = s3utils.EncodePath(r.URL.Path)
	return t.next.RoundTrip(signer.SignV4(*r, v.AccessKeyID, v.SecretAccessKey, v.SessionToken, region))
}

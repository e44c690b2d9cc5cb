package storage

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7"
)

var (
	errUploadGone  = errors.New("the multipart upload was aborted")
	errUnsupported = errors.New("the service does not implement the request")
)

// explain turns an error of minio-go into one of ours. The codes are those of "Error responses" in the S3 API Reference, and of
// MinIO's cmd/api-errors.go. The messages of a service are not repeated if they are about credentials, which they may quote.
func (s *s3) explain(ctx context.Context, name string, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, errNoCredentials):
		return fmt.Errorf("%w: no credentials were found for %s: set s3.access_key and s3.secret, or AWS_ACCESS_KEY_ID and "+
			"AWS_SECRET_ACCESS_KEY, or s3.instance_role on a machine with a role", ErrCredentials, s.location(""))
	}
	var answer minio.ErrorResponse
	if !errors.As(err, &answer) {
		return s.unreachable(err)
	}
	at := s.location("")
	switch answer.Code {
	case "NoSuchKey":
		return fmt.Errorf("%s: %w", s.location(name), fs.ErrNotExist)
	case "NoSuchUpload", "InvalidPart":
		return fmt.Errorf("%s: %w", s.location(name), errUploadGone)
	case "PreconditionFailed", "ConditionalRequestConflict":
		return errChanged
	case "NoSuchBucket":
		return fmt.Errorf("%w: %s has no bucket %q: create it, or correct s3.bucket", ErrNoBucket, s.endpoint.Host, s.config.Bucket)
	case "InvalidAccessKeyId":
		return fmt.Errorf("%w: %s does not know the access key: correct s3.access_key", ErrCredentials, at)
	case "SignatureDoesNotMatch":
		return fmt.Errorf("%w: the secret for %s does not belong to the access key: correct s3.secret", ErrCredentials, at)
	case "ExpiredToken", "InvalidToken", "InvalidTokenId", "TokenRefreshRequired":
		return fmt.Errorf("%w: the session token for %s has expired or is wrong: renew s3.session_token", ErrCredentials, at)
	case "RequestTimeTooSkewed":
		return fmt.Errorf("%w: the clocks of this machine and of %s differ too much: set the time (NTP)", ErrCredentials, at)
	case "QuotaExceeded", "XMinioStorageFull", "XMinioAdminBucketQuotaExceeded":
		answer.StatusCode = http.StatusInsufficientStorage
	case "PermanentRedirect", "InvalidRegion", "IllegalLocationConstraintException":
		answer.StatusCode = http.StatusMovedPermanently
	case "AuthorizationHeaderMalformed":
		if answer.Region != "" {
			answer.StatusCode = http.StatusMovedPermanently
		}
	case "AccessDenied": // has no status in the answer to a deletion of several objects
		answer.StatusCode = http.StatusForbidden
	}
	switch answer.StatusCode {
	case http.StatusMovedPermanently:
		return fmt.Errorf("%w: %s is in %.40q: set s3.region to that, and use that region's s3.endpoint", ErrRegion, at, cmp.Or(answer.Region, "another one"))
	case http.StatusUnauthorized, http.StatusForbidden:
		actions := "PutObject"
		if len(s.tags) > 0 {
			actions += ", PutObjectTagging"
		}
		return fmt.Errorf("%w: %s answers %.40q: allow these credentials s3:%s, GetObject, DeleteObject, ListBucket, "+
			"AbortMultipartUpload and ListBucketMultipartUploads", ErrCredentials, at, answer.Code, actions)
	case http.StatusInsufficientStorage:
		return fmt.Errorf("%w: %s is full: delete objects, or raise its quota", ErrFull, at)
	case http.StatusNotImplemented:
		if len(s.tags) > 0 { // waiting would not help
			return fmt.Errorf("%s: %w: it may have no tags: leave s3.tagging out", at, errUnsupported)
		}
		return fmt.Errorf("%w: %s: %w", ErrUnavailable, at, errUnsupported)
	}
	return fmt.Errorf("%w: %s answers %d %.40q: check the service and s3.endpoint", ErrUnavailable, at, answer.StatusCode, answer.Code)
}

// unreachable explains an error below HTTP. It does not wrap it: an io.EOF of the network must not look like the end of a file.
func (s *s3) unreachable(err error) error {
	if inner := (*url.Error)(nil); errors.As(err, &inner) {
		err = inner.Err
	}
	advice := "check the network and s3.endpoint"
	if untrusted := (*tls.CertificateVerificationError)(nil); errors.As(err, &untrusted) {
		advice = "name the certificate of its authority in SSL_CERT_FILE"
	}
	return fmt.Errorf("%w: %s: %.200s: %s", ErrUnavailable, s.location(""), err.Error(), advice)
}

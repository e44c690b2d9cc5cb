package storage

import (
	"errors"
	"fmt"
	"mime"
	"net/url"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7/pkg/tags"
)

// maxHeaderBytes is S3's limit for all user-defined metadata ("Working with object metadata"), and ours for Content-Disposition.
const maxHeaderBytes = 2 << 10

// description returns the headers with the metadata of new objects, and their tags. Its errors quote no values, which may be personal.
func (c S3Config) description() (metadata, tagging map[string]string, err error) {
	if len(c.ContentDisposition) > maxHeaderBytes || strings.ContainsFunc(c.ContentDisposition, unicode.IsControl) {
		return nil, nil, fmt.Errorf(`s3.content_disposition is no header: write one line of at most %d bytes, such as attachment; filename="call.mp4"`, maxHeaderBytes)
	}
	if metadata, err = metadataHeaders(c.Metadata); err != nil || c.Tagging == "" {
		return metadata, nil, err
	}
	parsed, err := tags.ParseObjectTags(c.Tagging)
	if err != nil {
		return nil, nil, fmt.Errorf("s3.tagging: %w: write up to 10 tags as a URL's query, such as team=sales&keep=30d", err)
	}
	return metadata, parsed.ToMap(), nil
}

// metadataHeaders gives every key the prefix of user-defined metadata, so that none becomes another header, such as x-amz-acl.
func metadataHeaders(query string) (map[string]string, error) {
	pairs, err := url.ParseQuery(query)
	if err != nil {
		return nil, errors.New("s3.metadata cannot be read: write it as a URL's query, such as team=sales&case=7")
	}
	headers, size := map[string]string{}, 0
	for key, values := range pairs {
		name := "x-amz-meta-" + strings.ToLower(key)
		if key == "" || strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) }) {
			return nil, fmt.Errorf("s3.metadata: the key %.40q cannot name a header: use letters, digits and hyphens", key)
		}
		if _, twice := headers[name]; twice || len(values) > 1 {
			return nil, fmt.Errorf("s3.metadata: the key %.40q is there twice, since S3 ignores case: remove one", key)
		}
		headers[name] = mime.BEncoding.Encode("UTF-8", values[0]) // RFC 2047, unless it is printable ASCII
		size += len(key) + len(values[0])
	}
	if size > maxHeaderBytes {
		return nil, fmt.Errorf("s3.metadata has %d bytes: S3 takes at most %d", size, maxHeaderBytes)
	}
	return headers, nil
}

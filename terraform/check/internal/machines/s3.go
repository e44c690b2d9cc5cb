//go:build linux

package machines

import (
	"net/http"
	"net/http/httputil"
	"regexp"
	"strings"
)

var bucketHost = regexp.MustCompile(`^([^.]+)\.s3\.(?:dualstack\.)?([^.]+)\.amazonaws\.com$`)

// serveS3 passes a request for a bucket to moto, if a machine has signed it and its role has that bucket.
func (c *Cloud) serveS3(w http.ResponseWriter, r *http.Request) {
	host := bucketHost.FindStringSubmatch(r.Host)
	resource := strings.TrimSuffix(host[1]+r.URL.Path, "/")
	if s := c.signer(r, host[2], "s3", r.Header.Get("X-Amz-Content-Sha256")); s == nil || !matchesAny(s.buckets, "arn:aws:s3:::"+resource) {
		http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		return
	}
	(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(c.moto)
		r.Out.URL.Path, r.Out.URL.RawPath = "/"+resource, ""
	}}).ServeHTTP(w, r)
}

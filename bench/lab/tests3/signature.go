package tests3

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// refusal checks Signature Version 4, and returns the answer to a request that fails it. GetBucketLocation may be signed for any
// region.
func refusal(r *http.Request) (answer reply, refused bool) {
	fields := map[string]string{}
	for field := range strings.SplitSeq(strings.TrimPrefix(r.Header.Get("Authorization"), "AWS4-HMAC-SHA256"), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		fields[name] = value
	}
	credential := strings.Split(fields["Credential"], "/") // key, date, region, service, "aws4_request"
	switch {
	case len(credential) != 5:
		return failure(http.StatusForbidden, "AccessDenied"), true
	case credential[0] != AccessKey:
		return failure(http.StatusForbidden, "InvalidAccessKeyId"), true
	case credential[2] != Region && !r.URL.Query().Has("location"):
		return document(http.StatusBadRequest, "Error", problem{Code: "AuthorizationHeaderMalformed", Region: Region}), true
	case fields["Signature"] != signature(r, fields["SignedHeaders"], credential[1:], Secret):
		return failure(http.StatusForbidden, "SignatureDoesNotMatch"), true
	}
	return reply{}, false
}

func signature(r *http.Request, signedHeaders string, scope []string, secret string) string {
	escape := func(s string) string { return strings.ReplaceAll(s, "+", "%20") }
	var canonical strings.Builder
	fmt.Fprintf(&canonical, "%s\n%s\n%s\n", r.Method, strings.ReplaceAll(escape(url.QueryEscape(r.URL.Path)), "%2F", "/"), escape(r.URL.Query().Encode()))
	for name := range strings.SplitSeq(signedHeaders, ";") {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = cmp.Or(r.Host, r.URL.Host)
		}
		fmt.Fprintf(&canonical, "%s:%s\n", name, strings.Join(strings.Fields(value), " "))
	}
	fmt.Fprintf(&canonical, "\n%s\n%s", signedHeaders, r.Header.Get("X-Amz-Content-Sha256"))
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", r.Header.Get("X-Amz-Date"), strings.Join(scope, "/"), sha256.Sum256([]byte(canonical.String())))

	key := []byte("AWS4" + secret)
	for _, step := range append(scope[:len(scope):len(scope)], text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(step))
		key = mac.Sum(nil)
	}
	return hex.EncodeToString(key)
}

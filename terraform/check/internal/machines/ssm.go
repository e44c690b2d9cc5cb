//go:build linux

package machines

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"regexp"
	"slices"
	"strings"
)

const accountID = "123456789012" // moto's

// session is the credentials that a machine has for its role.
type session struct {
	accessKey, secretKey, token string
	parameters, buckets         []string // as in Instance
}

func (c *Cloud) newSession(i Instance) *session {
	// AWS's secrets are in base64, so these have its three signs too.
	s := &session{accessKey: "ASIA" + rand.Text()[:16], secretKey: "s/+" + rand.Text(), token: "t/+" + rand.Text() + "==", parameters: i.Parameters, buckets: i.Buckets}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessions[s.accessKey] = s
	return s
}

// serveSSM passes a request for a parameter to moto, if a machine has signed it and its role allows it.
func (c *Cloud) serveSSM(w http.ResponseWriter, r *http.Request) {
	refuse := func(kind string) { http.Error(w, `{"__type":"`+kind+`"}`, http.StatusBadRequest) }
	body, err := io.ReadAll(r.Body)
	var request struct{ Name string }
	if err != nil || json.Unmarshal(body, &request) != nil || r.Header.Get("X-Amz-Target") != "AmazonSSM.GetParameter" {
		refuse("ValidationException")
		return
	}
	region := strings.Split(r.Host, ".")[1]
	switch s := c.signer(r, region, "ssm", fmt.Sprintf("%x", sha256.Sum256(body))); {
	case s == nil:
		refuse("InvalidSignatureException")
	case !matchesAny(s.parameters, "arn:aws:ssm:"+region+":"+accountID+":parameter/"+strings.TrimPrefix(request.Name, "/")):
		refuse("AccessDeniedException")
	default:
		r.Body = io.NopCloser(bytes.NewReader(body))
		(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(c.moto) }}).ServeHTTP(w, r)
	}
}

var authorization = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=(\w+)/(\d{8})/[^,]+, ?SignedHeaders=([^,]+), ?Signature=(\w+)$`)

// signer returns the session whose Signature Version 4 a request has, or nil.
func (c *Cloud) signer(r *http.Request, region, service, bodyHash string) *session {
	parts := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if parts == nil {
		return nil
	}
	c.mu.Lock()
	s := c.sessions[parts[1]]
	c.mu.Unlock()
	if s == nil || r.Header.Get("X-Amz-Security-Token") != s.token {
		return nil
	}
	names := strings.Split(parts[3], ";")
	slices.Sort(names)
	var headers strings.Builder
	for _, name := range names {
		value := r.Header.Get(name)
		if name == "host" {
			value = r.Host
		}
		headers.WriteString(name + ":" + value + "\n")
	}
	canonical := fmt.Sprintf("%s\n%s\n%s\n%s\n%s\n%s", r.Method, r.URL.EscapedPath(), r.URL.RawQuery, &headers, strings.Join(names, ";"), bodyHash)
	scope := []string{parts[2], region, service, "aws4_request"}
	signed := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", r.Header.Get("X-Amz-Date"), strings.Join(scope, "/"), sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4" + s.secretKey)
	for _, text := range append(scope, signed) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	if hex.EncodeToString(key) != parts[4] {
		return nil
	}
	return s
}

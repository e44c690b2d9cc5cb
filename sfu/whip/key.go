package whip

import (
	"net/http"
	"regexp"
	"strings"
)

// sessionID matches the beginning of a session's ID, which no stream key has.
var sessionID = regexp.MustCompile(`^[A-Z2-7]{26}-`)

// splitKey splits the path below the endpoint of WHIP into a stream key and the ID of a session. Either may be empty.
func splitKey(method, path string) (key, id string) {
	if key, id, both := strings.Cut(path, "/"); both {
		return key, id
	}
	if method == http.MethodPost && !sessionID.MatchString(path) {
		return path, ""
	}
	return "", path
}

// withBearer returns a request whose bearer token is the key from its path, or an Authorization header without a scheme, which some encoders send.
func withBearer(r *http.Request, key string) *http.Request {
	if header := r.Header.Get("Authorization"); key == "" && !strings.Contains(header, " ") {
		key = header
	}
	if key != "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+key)
	}
	return r
}

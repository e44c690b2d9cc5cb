package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// nodeURL parses the value of --url. It also accepts the URL for clients (wss://), that of a page (…/console), or only a host name.
func nodeURL(text string) (string, error) {
	text = strings.TrimSpace(text)
	scheme, rest, ok := strings.Cut(text, "://")
	switch scheme = strings.ToLower(scheme); {
	case !ok:
		scheme, rest = "https", text
		host, _, err := net.SplitHostPort(text)
		if err != nil {
			host = text
		}
		if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || host == "localhost" {
			scheme = "http" // certificates are not issued for plain addresses
		} else if !strings.ContainsAny(text, ".:") {
			rest = "" // a word that is not a host name
		}
	case scheme == "ws":
		scheme = "http"
	case scheme == "wss":
		scheme = "https"
	}
	u, err := url.Parse(scheme + "://" + rest)
	if err != nil || u.Hostname() == "" || scheme != "http" && scheme != "https" || strings.ContainsAny(u.Host, " ,") {
		return "", usageError("--url: %q is not the URL of a node: write it as https://eu-west-1.example.org", text)
	}
	u.RawQuery, u.Fragment = "", ""
	u.Path = strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), "/console")
	return u.String(), nil
}

// explainRefusal converts a node's error to one for users of the command line.
func explainRefusal(base string, r *answerError) error {
	switch r.status {
	case http.StatusUnauthorized, http.StatusForbidden:
		if strings.Contains(r.text, "project") || strings.Contains(r.text, "operator of") {
			return fmt.Errorf("%s: %w", base, r)
		}
		if strings.Contains(r.text, "disabled") {
			return fmt.Errorf("%s has no admin token: %s with --admin-token or MERIDIAN_ADMIN_TOKEN", base, setAdminToken)
		}
		if strings.Contains(r.text, "access token") {
			return fmt.Errorf("%s does not take the API key: check MERIDIAN_API_KEY, MERIDIAN_API_SECRET and the clock of this machine", base)
		}
		return fmt.Errorf("%s: %s: pass http.admin_token of its configuration with --admin-token or MERIDIAN_ADMIN_TOKEN", base, r.text)
	case http.StatusNotFound:
		return fmt.Errorf("the server at %s is not a Meridian node, or runs an older release (%w)", base, r)
	}
	return fmt.Errorf("%s: %w", base, r)
}

// answerError is an HTTP response with a status other than 2xx.
type answerError struct {
	status     int
	text, hint string // from the response, or else the text of the HTTP status
}

func newAnswerError(res *http.Response, body []byte) *answerError {
	var said struct{ Error, Hint string }
	if json.Unmarshal(body, &said) != nil || said.Error == "" {
		return &answerError{status: res.StatusCode, text: "it answered " + res.Status}
	}
	return &answerError{res.StatusCode, said.Error, said.Hint}
}

func (e *answerError) Error() string {
	if e.hint == "" {
		return e.text
	}
	return e.text + ": " + e.hint
}

// Package streamurl reads the URLs of streams, which egresses send to and ingresses pull from, and keeps their secrets out of texts.
//
// # Entry points
//
// Redact, Scrub · SplitRTMP · SRTConfig, DialSRT.
//
// # Goroutines
//
// Those of datarhei/gosrt, from DialSRT until the connection is closed.
package streamurl

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Redact returns a URL without what may be secret. Of the path, only the application of an RTMP URL stays.
func Redact(raw string) string {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" {
		return "{redacted}"
	}
	app, _, hasKey := strings.Cut(strings.Trim(u.EscapedPath(), "/"), "/")
	if hasKey && strings.HasPrefix(u.Scheme, "rtmp") {
		return u.Scheme + "://" + u.Host + "/" + app + "/{redacted}"
	}
	return u.Scheme + "://" + u.Host + "/{redacted}"
}

// Scrub returns the text of an error without the parts of a URL, which servers quote in their refusals.
func Scrub(err error, u *url.URL) string {
	if wrapper := (*url.Error)(nil); errors.As(err, &wrapper) {
		err = wrapper.Err
	}
	password, _ := u.User.Password()
	secrets := []string{password, u.Fragment, u.EscapedFragment(), u.RawQuery}
	for _, values := range u.Query() {
		secrets = append(secrets, values...)
	}
	for _, option := range srtOptions(u) {
		secrets = append(secrets, option.value)
	}
	for _, path := range []string{u.Path, u.EscapedPath()} {
		elements := strings.Split(strings.Trim(path, "/"), "/")
		secrets = append(secrets, elements[min(1, len(elements)-1):]...)
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, secret := range secrets {
		if len(secret) > 3 {
			pairs = append(pairs, secret, "{redacted}")
		}
	}
	return fmt.Sprintf("%.300s", strings.Join(strings.Fields(strings.NewReplacer(pairs...).Replace(err.Error())), " "))
}

// SplitRTMP returns the application and the stream key, which is the last element of the path with the query.
func SplitRTMP(u *url.URL) (app, key string) {
	app = strings.Trim(u.EscapedPath(), "/")
	if u.Fragment != "" {
		return strings.TrimPrefix(u.RequestURI(), "/"), u.Fragment
	}
	if i := strings.LastIndex(app, "/"); i > 0 {
		app, key = app[:i], app[i+1:]
	}
	if u.RawQuery != "" {
		key += "?" + u.RawQuery
	}
	return app, key
}

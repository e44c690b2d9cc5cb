package nodeapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"

	"github.com/meridian-sfu/meridian/internal/apiclient"
)

// explainRefusal converts a node's error to one for users of the command line.
func explainRefusal(base string, r *ResponseError) error {
	switch r.Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		if strings.Contains(r.Text, "project") || strings.Contains(r.Text, "operator of") {
			return fmt.Errorf("%s: %w", base, r)
		}
		if strings.Contains(r.Text, "disabled") {
			return fmt.Errorf("%s has no admin token: %s with --admin-token or MERIDIAN_ADMIN_TOKEN", base, setAdminToken)
		}
		if strings.Contains(r.Text, "access token") {
			return fmt.Errorf("%s does not take the API key: check MERIDIAN_API_KEY, MERIDIAN_API_SECRET and the clock of this machine", base)
		}
		return fmt.Errorf("%s: %s: pass http.admin_token of its configuration with --admin-token or MERIDIAN_ADMIN_TOKEN", base, r.Text)
	case http.StatusNotFound:
		return fmt.Errorf("the server at %s is not a Meridian node, or runs an older release (%w)", base, r)
	}
	return fmt.Errorf("%s: %w", base, r)
}

// ResponseError is an HTTP response with a status other than 2xx.
type ResponseError struct {
	Status     int
	Text, Hint string // from the response, or else the text of the HTTP status
}

func newResponseError(res apiclient.Response) *ResponseError {
	var said struct{ Error, Hint, Msg string } // Twirp has only Msg.
	if json.Unmarshal(res.Body, &said) != nil || said.Error+said.Msg == "" {
		return &ResponseError{Status: res.Status, Text: fmt.Sprintf("it answered %d %s", res.Status, http.StatusText(res.Status))}
	}
	return &ResponseError{res.Status, cmp.Or(said.Error, said.Msg), said.Hint}
}

func (e *ResponseError) Error() string {
	if e.Hint == "" {
		return e.Text
	}
	return e.Text + ": " + e.Hint
}

// explainedError has the text for users, and unwraps to the node's response.
type explainedError struct {
	error
	response *ResponseError
}

func (e explainedError) Unwrap() error { return e.response }

// Explain converts the error of a request to one for users of the command line.
func (c *Client) Explain(err error) error {
	var refused *ResponseError
	switch {
	case errors.As(err, &refused):
		return explainedError{explainRefusal(c.API.Base, refused), refused}
	case errors.Is(err, http.ErrSchemeMismatch):
		return fmt.Errorf("%s uses plain HTTP: use http:// in --url", c.API.Base)
	case errors.Is(err, errNeedsTLS):
		return fmt.Errorf("%s uses TLS: use https:// and the node's name in --url, or --config on its machine", c.API.Base)
	case strings.HasPrefix(c.API.Base, "http://") && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)): // net/http explains TLS to some methods only
		return fmt.Errorf("%s closed the connection without an answer: if the node uses TLS, use https:// in --url", c.API.Base)
	case c.Local.IsValid():
		return fmt.Errorf("%w\ncheck that the node is running, and listens at %s; one that is still joining opens no port, and its log says why", err, c.Local)
	}
	return fmt.Errorf("%w\ncheck that a node is running at %s ('meridian dev' starts a mesh; --url or --config selects another node)", err, c.API.Base)
}

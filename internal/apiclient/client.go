// Package apiclient is the client of a node's HTTP API for commands, benchmarks and tests.
//
// [Client.Call] is for a request that should succeed, [Client.Do] returns a response of any status, and [Scrape] reads metrics. Nothing is
// retried, and deadlines come from the context.
package apiclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
)

// maxBodyBytes bounds a response that is read into memory.
const maxBodyBytes = 16 << 20

// Client sends requests to one server. The zero value takes whole URLs as paths.
type Client struct {
	HTTP   *http.Client // nil: http.DefaultClient
	Base   string       // prefix of every path, such as "http://127.0.0.1:7880"
	Token  string       // bearer token; may be empty
	Header http.Header  // further headers, which override the client's own
}

// Response is a response whose body has been read.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// StatusError is a response with a status other than 2xx.
type StatusError struct {
	Response
	Method, URL string
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("%s %s: %d %s: %.1024s", e.Method, e.URL, e.Status, http.StatusText(e.Status), bytes.TrimSpace(e.Body))
}

// Get is Call for a GET request.
func (c Client) Get(ctx context.Context, path string, into any) error {
	return c.Call(ctx, http.MethodGet, path, nil, into)
}

// Twirp is Call for a method of LiveKit's server API, such as "RoomService/ListRooms".
func (c Client) Twirp(ctx context.Context, method string, body, into any) error {
	return c.Call(ctx, http.MethodPost, "/twirp/livekit."+method, body, into)
}

// Call sends a request like Do, and returns a *StatusError unless it succeeds. The response is decoded as JSON, unless into is nil, a *string or
// *[]byte that gets the body, or a func(*http.Response) that streams it.
func (c Client) Call(ctx context.Context, method, path string, body, into any) error {
	res, err := c.send(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	succeeded := res.StatusCode/100 == 2
	if stream, ok := into.(func(*http.Response)); ok && succeeded {
		stream(res)
		return nil
	}
	r, err := read(res)
	if !succeeded {
		return &StatusError{r, method, c.Base + path}
	}
	if err != nil {
		return err
	}
	switch into := into.(type) {
	case nil:
	case *string:
		*into = string(r.Body)
	case *[]byte:
		*into = r.Body
	default:
		return json.Unmarshal(r.Body, into)
	}
	return nil
}

// Do sends a request and reads the response, whatever its status. body is encoded as JSON, unless it is nil, a string or a []byte.
func (c Client) Do(ctx context.Context, method, path string, body any) (Response, error) {
	res, err := c.send(ctx, method, path, body)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = res.Body.Close() }()
	return read(res)
}

func (c Client) send(ctx context.Context, method, path string, body any) (*http.Response, error) {
	data, err := encode(body)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, c.Base+path, bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	if len(data) > 0 || method == http.MethodPost { // Twirp needs the type of an empty body too
		req.Header.Set("Content-Type", "application/json")
	}
	if c.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
	maps.Copy(req.Header, c.Header)
	req.Close = req.Header.Get("Connection") == "close"
	return cmp.Or(c.HTTP, http.DefaultClient).Do(req)
}

func encode(body any) ([]byte, error) {
	switch body := body.(type) {
	case nil:
		return nil, nil
	case string:
		return []byte(body), nil
	case []byte:
		return body, nil
	}
	return json.Marshal(body)
}

func read(res *http.Response) (Response, error) {
	body, err := io.ReadAll(io.LimitReader(res.Body, maxBodyBytes+1))
	if len(body) > maxBodyBytes {
		err = fmt.Errorf("the response is larger than %d MiB", maxBodyBytes>>20)
	}
	return Response{res.StatusCode, res.Header, body}, err
}

package httpapi

import (
	"encoding/json"
	"net/http"
)

// Format is the form of an API's error responses.
type Format int

// The formats. JSON and CodedJSON add WWW-Authenticate to status 401 (RFC 6750 §3).
const (
	JSON            Format = iota // {error, hint}: edges, operators, WHIP and WHEP
	JSONNoChallenge               // the same without WWW-Authenticate: recordings
	CodedJSON                     // {status, code, error, hint}: the calls API
	Twirp                         // {code, msg}: the server API
	Text                          // the text alone: signalling
	TextLine                      // the text and a newline: agents and all others
)

// Write answers a request with an error. It keeps a Retry-After that the caller has set.
func (f Format) Write(w http.ResponseWriter, e *Error) {
	SetRetryAfter(w.Header(), e.Status)
	if e.Status == http.StatusUnauthorized && (f == JSON || f == CodedJSON) {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	switch f {
	case JSON, JSONNoChallenge:
		WriteJSON(w, e.Status, jsonBody{e.Text, e.Hint})
	case CodedJSON:
		WriteJSON(w, e.Status, codedBody(*e))
	case Twirp:
		WriteJSON(w, e.Status, twirpBody{e.Code, e.Text})
	case Text:
		WriteText(w, e.Status, e.Text)
	case TextLine:
		http.Error(w, e.Text, e.Status)
	}
}

type jsonBody struct {
	Text string `json:"error"`
	Hint string `json:"hint"`
}

type codedBody struct {
	Status int    `json:"status"`
	Code   string `json:"code"`
	Text   string `json:"error"`
	Hint   string `json:"hint"`
}

type twirpBody struct {
	Code string `json:"code"`
	Text string `json:"msg"`
}

// WriteJSON answers with a value as one line of JSON, or with status 500 if it cannot be encoded.
func WriteJSON(w http.ResponseWriter, status int, v any) {
	b, err := json.Marshal(v)
	if err != nil { // for example NaN
		status, b = http.StatusInternalServerError, []byte(`{"error":"the response cannot be written as JSON","hint":"report this"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // fails only if the client is gone
}

// WriteText answers with plain text.
func WriteText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text)) // the client may be gone
}

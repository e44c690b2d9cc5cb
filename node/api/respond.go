package api

import (
	"encoding/json"
	"net/http"
)

// errorBody is the error response of all routes except the server API.
type errorBody struct {
	Error string `json:"error"`
	Hint  string `json:"hint"` // the solution
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	b, err := json.Marshal(v)
	if err != nil { // for example NaN
		status, b = http.StatusInternalServerError, []byte(`{"error":"the response cannot be written as JSON","hint":"report this"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(b, '\n')) // fails only if the client is gone
}

func writeError(w http.ResponseWriter, status int, text, hint string) {
	writeJSON(w, status, errorBody{Error: text, Hint: hint})
}

func writeUnauthorized(w http.ResponseWriter, text, hint string) {
	w.Header().Set("WWW-Authenticate", "Bearer")
	writeError(w, http.StatusUnauthorized, text, hint)
}

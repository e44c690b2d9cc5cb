package whip

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/internal/httpapi"
)

// maxFragmentBytes is far more than the candidates of a client with many interfaces take.
const maxFragmentBytes = 64 << 10

// patch handles candidates and ICE restarts (RFC 9725 §4.3).
func (s *Server) patch(w http.ResponseWriter, r *http.Request, x *session) error {
	match := strings.TrimSpace(r.Header.Get("If-Match"))
	if match == "" {
		return httpapi.Coded(http.StatusPreconditionRequired, "no_etag", "If-Match is missing", `send the ETag of the session, or "*" to restart ICE`)
	}
	body, err := readBody(w, r, typeFragment, maxFragmentBytes)
	if err != nil {
		return err
	}
	f, err := parseFragment(body)
	if err != nil {
		return httpapi.Coded(http.StatusBadRequest, "malformed", err.Error(), "send a fragment of SDP (RFC 8840)")
	}
	ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	select { // one request after the other
	case x.negotiating <- struct{}{}:
		defer func() { <-x.negotiating }()
	case <-ctx.Done():
		return httpapi.Coded(http.StatusServiceUnavailable, "busy", "an earlier request is still being answered", "try again")
	}
	x.mu.Lock()
	etag, ufrag := x.etag, x.ufrag
	x.mu.Unlock()
	// The asterisk stands without quotes in HTTP (RFC 9110 §13.1.1), and with quotes in the example of RFC 9725 §4.3.3.
	if match != "*" && match != `"*"` && !matches(match, etag) {
		return httpapi.Coded(http.StatusPreconditionFailed, "wrong_etag", "the ETag is not that of the current ICE session", "restart ICE with If-Match: *")
	}
	if f.ufrag == "" || f.ufrag == ufrag {
		x.addCandidates(f)
		s.metrics.count(x.role, "candidates")
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	sdp, err := x.negotiate(ctx, f.restart(x.offer))
	if err != nil {
		return err
	}
	x.addCandidates(f)
	etag = newETag()
	x.mu.Lock()
	x.etag = etag
	x.mu.Unlock()
	w.Header().Set("ETag", etag)
	w.Header().Set("Content-Type", typeFragment)
	w.WriteHeader(http.StatusOK)
	_, _ = io.WriteString(w, fragmentOf(sdp)) // if the client is gone, it restarts ICE again
	s.metrics.count(x.role, "restarted")
	return nil
}

// matches reports whether an If-Match header lists an entity tag.
func matches(header, etag string) bool {
	for tag := range strings.SplitSeq(header, ",") {
		if strings.TrimSpace(tag) == etag {
			return true
		}
	}
	return false
}

func (x *session) addCandidates(f fragment) {
	for _, c := range f.candidates {
		init, _ := json.Marshal(map[string]string{"candidate": c}) // strings never fail
		x.participant.Candidate(string(init))
	}
}

// fragment is what a client says about its ICE session (RFC 8840 §4.4).
type fragment struct {
	ufrag, password string
	candidates      []string // without "a="
}

// parseFragment reads a fragment. Attributes without a meaning here are ignored.
func parseFragment(text string) (f fragment, err error) {
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, "\r\n")
		if line == "" {
			continue
		}
		if len(line) < 2 || line[1] != '=' {
			return fragment{}, errors.New("the body is not SDP")
		}
		name, value, _ := strings.Cut(line[2:], ":")
		switch {
		case line[0] != 'a':
		case name == "candidate":
			f.candidates = append(f.candidates, line[2:])
		case name == "ice-ufrag" && f.ufrag == "":
			f.ufrag = value
		case name == "ice-pwd" && f.password == "":
			f.password = value
		}
	}
	if f.ufrag != "" && f.password == "" {
		return fragment{}, errors.New("ice-pwd is missing")
	}
	if len(f.ufrag) > 256 || len(f.password) > 256 { // RFC 8839 §5.4
		return fragment{}, errors.New("ice-ufrag or ice-pwd is too long")
	}
	return f, nil
}

// restart returns an offer with the ICE credentials of the fragment and without candidates.
func (f fragment) restart(offer string) string {
	lines := slices.DeleteFunc(strings.Split(strings.ReplaceAll(offer, "\r\n", "\n"), "\n"), func(line string) bool {
		return strings.HasPrefix(line, "a=candidate:") || line == "a=end-of-candidates"
	})
	for i, line := range lines {
		switch {
		case strings.HasPrefix(line, "a=ice-ufrag:"):
			lines[i] = "a=ice-ufrag:" + f.ufrag
		case strings.HasPrefix(line, "a=ice-pwd:"):
			lines[i] = "a=ice-pwd:" + f.password
		}
	}
	return strings.Join(lines, "\r\n")
}

// fragmentOf returns the parts of an answer that concern ICE: those of the session and of the first m-line, whose transport all share.
func fragmentOf(answer string) string {
	var out strings.Builder
	sections := 0
	for line := range strings.Lines(answer) {
		line = strings.TrimRight(line, "\r\n")
		if strings.HasPrefix(line, "m=") {
			if sections++; sections > 1 {
				break
			}
		}
		for _, keep := range []string{"m=", "a=group:", "a=mid:", "a=ice-", "a=candidate:", "a=end-of-candidates"} {
			if strings.HasPrefix(line, keep) {
				out.WriteString(line + "\r\n")
			}
		}
	}
	return out.String()
}

// attribute returns the first value of an attribute in a description.
func attribute(sdp, name string) string {
	_, rest, _ := strings.Cut(sdp, "\na="+name+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimRight(value, "\r")
}

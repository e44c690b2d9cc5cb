package turn

import (
	"crypto/hmac"
	"crypto/sha1" //nolint:gosec // the format of coturn and other servers
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// password returns the password of a user name (draft-uberti-behave-turn-rest-00 §2.2).
func password(secret, username string) string {
	mac := hmac.New(sha1.New, []byte(secret))
	mac.Write([]byte(username))
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// username returns a user name that expires.
func username(expires time.Time, user string) string {
	return strconv.FormatInt(expires.Unix(), 10) + ":" + user
}

// parseUsername returns the parts of a user name of this mesh: "1798149600:PA_abc:key".
func parseUsername(s string) (expires time.Time, p mesh.ParticipantID, apiKey string, ok bool) {
	stamp, rest, _ := strings.Cut(s, ":")
	id, apiKey, ok := strings.Cut(rest, ":")
	seconds, err := strconv.ParseInt(stamp, 10, 64)
	return time.Unix(seconds, 0), mesh.ParticipantID(id), apiKey, ok && err == nil && id != ""
}

// meshSecret derives the secret for credentials of this mesh from that of an API key, so that neither can replace the other.
func meshSecret(apiSecret string) string {
	mac := hmac.New(sha256.New, []byte(apiSecret))
	mac.Write([]byte("meridian TURN credentials"))
	return string(mac.Sum(nil))
}

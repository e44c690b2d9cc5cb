package push

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/jwt"

	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

// Google's waits for responses without Retry-After.
const (
	fcmAfterQuota       = time.Minute
	fcmAfterServerError = 10 * time.Second
)

const maxFCMToken = 4096

type fcm struct {
	url    string
	tokens oauth2.TokenSource
	client *http.Client
}

func newFCM(cfg FCMConfig, client *http.Client) (*fcm, error) {
	if cfg.CredentialsFile == "" {
		return nil, nil
	}
	text, err := os.ReadFile(cfg.CredentialsFile)
	if err != nil {
		return nil, err
	}
	return fcmWith(text, cfg.CredentialsFile, cfg.URL, client)
}

// fcmWith takes the key of a service account, which errors call source. server may be empty.
func fcmWith(text []byte, source, server string, client *http.Client) (*fcm, error) {
	var account struct {
		Project  string `json:"project_id"`
		Email    string `json:"client_email"`
		KeyID    string `json:"private_key_id"`
		Key      string `json:"private_key"`
		TokenURL string `json:"token_uri"`
	}
	text, err := userinput.Text(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	err = json.Unmarshal(text, &account)
	if err != nil || account.Project == "" || account.Email == "" || account.Key == "" || account.TokenURL == "" {
		return nil, fmt.Errorf("%s is not the key of a service account: Firebase's console makes one under Project settings, Service accounts", source)
	}
	signer := jwt.Config{
		Email: account.Email, PrivateKeyID: account.KeyID, PrivateKey: []byte(account.Key), TokenURL: account.TokenURL,
		Scopes: []string{"https://www.googleapis.com/auth/firebase.messaging"},
	}
	origin, _ := parseOrigin(server) // empty if there is none
	return &fcm{
		url:    cmp.Or(origin, "https://fcm.googleapis.com") + "/v1/projects/" + url.PathEscape(account.Project) + "/messages:send",
		tokens: signer.TokenSource(context.WithValue(context.Background(), oauth2.HTTPClient, client)),
		client: client,
	}, nil
}

func (*fcm) check(a *user.Address) error {
	if a.Token == "" || a.VoIPToken != "" || a.Endpoint != "" || a.Keys != (user.Keys{}) {
		return errors.New("fcm takes the registration token as token, and nothing else")
	}
	return user.CheckText("token", a.Token, maxFCMToken)
}

// body returns a data message, which the app gets even in the background. It has no collapse key: FCM throttles collapsible messages
// to one in three minutes after a burst, and keeps those of only four keys for a device.
func (*fcm) body(a *user.Address, m *Message) ([]byte, error) {
	priority := "HIGH"
	if m.Type != call.Ring && m.Type != call.Miss { // Android lowers the priority of apps whose urgent messages show nothing
		priority = "NORMAL"
	}
	return json.Marshal(map[string]any{"message": map[string]any{
		"token": a.Token,
		"data": map[string]string{
			"id": m.ID, "type": string(m.Type), "call_id": m.Call, "ring_id": m.Ring, "user": m.User, "caller": m.Caller, "caller_name": m.CallerName,
			"video": strconv.FormatBool(m.Video), "expires_at": m.Expires.Format(time.RFC3339),
		},
		"android": map[string]string{"priority": priority, "ttl": strconv.Itoa(m.secondsLeft()) + "s"},
	}})
}

func (s *fcm) send(ctx context.Context, a *user.Address, m *Message) error {
	access, err := s.tokens.Token()
	if refused := new(oauth2.RetrieveError); errors.As(err, &refused) &&
		refused.Response.StatusCode < http.StatusInternalServerError && refused.Response.StatusCode != http.StatusTooManyRequests {
		return fmt.Errorf("fcm: Google refuses the service account: %s", refused.Response.Status)
	} else if err != nil {
		return laterError{error: fmt.Errorf("fcm: %w", err)}
	}
	body, err := s.body(a, m)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	access.SetAuthHeader(req)
	res, err := s.client.Do(req)
	if err != nil {
		return transportError("fcm", err)
	}
	defer func() { _ = res.Body.Close() }()
	code := fcmErrorCode(res.Body)
	err = fmt.Errorf("fcm: %d %.64s", res.StatusCode, code)
	switch {
	case res.StatusCode == http.StatusOK:
		return nil
	case code == "UNREGISTERED", code == "INVALID_ARGUMENT": // in an FcmError it is about the token; a bad message gets a BadRequest
		return &DeadError{a.Token}
	case res.StatusCode == http.StatusTooManyRequests:
		return laterError{err, retryAfter(res, fcmAfterQuota)}
	case res.StatusCode >= http.StatusInternalServerError:
		return laterError{err, retryAfter(res, fcmAfterServerError)}
	}
	return err
}

// fcmErrorCode returns the code of the FcmError in a response; empty if there is none, or the message itself was wrong.
func fcmErrorCode(body io.Reader) (code string) {
	var answer struct {
		Error struct {
			Details []struct {
				ErrorCode       string
				FieldViolations []struct{ Field string }
			}
		}
	}
	_ = json.NewDecoder(io.LimitReader(body, 64<<10)).Decode(&answer) // proxies answer with other texts
	for _, d := range answer.Error.Details {
		for _, v := range d.FieldViolations {
			if v.Field != "message.token" {
				return ""
			}
		}
		code = cmp.Or(code, d.ErrorCode)
	}
	return code
}

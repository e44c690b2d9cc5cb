package push

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/sideshow/apns2"
	"github.com/sideshow/apns2/token"

	"github.com/meridian-sfu/meridian/internal/userinput"
	"github.com/meridian-sfu/meridian/services/calls/call"
	"github.com/meridian-sfu/meridian/services/calls/user"
)

const (
	apnsAfterServerError = 15 * time.Minute // Apple's wait after a status of 5xx
	apnsMinTokenAge      = 20 * time.Minute // APNs refuses tokens that are renewed more often
)

const (
	apnsMaxPayload = 4096 // bytes
	shortName      = 16   // bytes of a name with which the longest IDs fit into that
)

var apnsToken = regexp.MustCompile(`^[0-9a-fA-F]{32,400}$`)

type apns struct {
	topic               string
	token               *token.Token
	production, sandbox *apns2.Client
}

func newAPNs(cfg APNsConfig, client *http.Client) (*apns, error) {
	if cfg == (APNsConfig{}) {
		return nil, nil
	}
	if cfg.KeyFile == "" || cfg.KeyID == "" || cfg.TeamID == "" || cfg.Topic == "" {
		return nil, errors.New("needs key_file, key_id, team_id and topic")
	}
	text, err := userinput.ReadFile(cfg.KeyFile)
	if err != nil {
		return nil, fmt.Errorf("key_file: %w", err)
	}
	key, err := token.AuthKeyFromBytes(text)
	if err != nil {
		return nil, fmt.Errorf("key_file must be the .p8 file of Apple's signing key: %w", err)
	}
	return apnsWith(key, cfg, client), nil
}

func apnsWith(key *ecdsa.PrivateKey, cfg APNsConfig, client *http.Client) *apns {
	origin, _ := parseOrigin(cfg.URL) // empty if there is none
	a := &apns{topic: cfg.Topic, token: &token.Token{AuthKey: key, KeyID: cfg.KeyID, TeamID: cfg.TeamID}}
	a.production = &apns2.Client{Host: cmp.Or(origin, apns2.HostProduction), Token: a.token, HTTPClient: client}
	a.sandbox = &apns2.Client{Host: cmp.Or(origin, apns2.HostDevelopment), Token: a.token, HTTPClient: client}
	return a
}

func (*apns) check(a *user.Address) error {
	if a.Token == "" && a.VoIPToken == "" || a.Endpoint != "" || a.Keys != (user.Keys{}) {
		return errors.New("apns takes voip_token for rings and token for missed calls, and no endpoint or keys")
	}
	for _, t := range []string{a.Token, a.VoIPToken} {
		if t != "" && !apnsToken.MatchString(t) {
			return errors.New("a token of apns is written in hexadecimal digits")
		}
	}
	return nil
}

// notification returns nil if the device has no token for the message. Only a ring is a VoIP push: iOS ends an app that reports no call for one.
func (s *apns) notification(a *user.Address, m *Message) *apns2.Notification {
	n := &apns2.Notification{DeviceToken: a.Token, Topic: s.topic, CollapseID: m.Call, Expiration: m.Expires, Priority: apns2.PriorityHigh, PushType: apns2.PushTypeAlert}
	aps := map[string]any{}
	alert := func(key string) map[string]any {
		return map[string]any{"title": cmp.Or(m.CallerName, m.Caller), "loc-key": key}
	}
	switch {
	case m.Type == call.Ring && a.VoIPToken != "":
		// Stored for later, it would make the phone ring for a call that is over.
		n.DeviceToken, n.Topic, n.PushType, n.CollapseID, n.Expiration = a.VoIPToken, s.topic+".voip", apns2.PushTypeVOIP, "", time.Now().Add(m.ClockBehind+5*time.Second)
	case a.Token == "":
		return nil
	case m.Type == call.Ring:
		aps["alert"], aps["sound"] = alert("Incoming call"), "default"
	case m.Type == call.Miss:
		aps["alert"] = alert("Missed call")
	default:
		aps["content-available"] = 1
		n.PushType, n.Priority = apns2.PushTypeBackground, apns2.PriorityLow
	}
	n.Payload = map[string]any{"aps": aps, "meridian": m}
	return n
}

func (s *apns) send(ctx context.Context, a *user.Address, m *Message) error {
	n := s.notification(a, m)
	if n == nil {
		return nil
	}
	if text, err := json.Marshal(n); err == nil && len(text) > apnsMaxPayload { // JSON takes six bytes for some characters
		short := *m
		short.CallerName = strings.ToValidUTF8(m.CallerName[:min(len(m.CallerName), shortName)], "")
		n = s.notification(a, &short)
	}
	client := s.production
	if a.Sandbox {
		client = s.sandbox
	}
	res, err := client.PushWithContext(ctx, n)
	if err != nil {
		return transportError("apns", err)
	}
	err = fmt.Errorf("apns: %d %.64s", res.StatusCode, res.Reason)
	switch {
	case res.Sent():
		return nil
	case res.StatusCode == http.StatusGone, res.Reason == apns2.ReasonBadDeviceToken:
		return &DeadError{n.DeviceToken}
	case res.Reason == apns2.ReasonTooManyRequests:
		return laterError{err, time.Second}
	case res.Reason == apns2.ReasonExpiredProviderToken && s.renewToken(), res.Reason == apns2.ReasonIdleTimeout:
		return laterError{error: err}
	case res.StatusCode >= http.StatusInternalServerError:
		return laterError{err, apnsAfterServerError}
	}
	return err
}

// renewToken makes the next request sign a new token, if APNs would take one.
func (s *apns) renewToken() bool {
	s.token.Lock()
	defer s.token.Unlock()
	if time.Since(time.Unix(s.token.IssuedAt, 0)) < apnsMinTokenAge {
		return false
	}
	s.token.IssuedAt = 0
	return true
}

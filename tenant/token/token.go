package token

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Limits of a token.
const (
	MaxTokenBytes = 64 << 10    // bytes in compact form
	Leeway        = time.Minute // maximum difference between the signer's clock and ours
	DefaultTTL    = 6 * time.Hour
)

// Errors of Verify. They begin like those of LiveKit's server, because applications search for these words, and SDKs show them to users.
var (
	ErrMalformed  = errors.New("invalid authorization token") // raw is not a token, or has another algorithm
	ErrInvalid    = errors.New("invalid token")
	ErrUnknownKey = errors.New("invalid API key")
	ErrExpired    = fmt.Errorf("%w: token is expired", ErrInvalid)
	ErrRevoked    = fmt.Errorf("%w: token is revoked", ErrInvalid) // not returned by Verify, which knows no revocations
)

// wire is the encoded payload of a token. The comments of its fields are Markdown, and become docs/reference/grants.md.
type wire struct {
	jwt.RegisteredClaims
	// The identity, if the token has no `sub`.
	Identity string `json:"identity,omitempty"`
	// The name that other participants see, with at most 256 bytes.
	Name string `json:"name,omitempty"`
	// The kind of participant: `standard`, `agent`, `egress`, `ingress` or `sip`. Without it the kind is `standard`. Agents and egress do not
	// count towards a room's limit, and do not keep it open.
	Kind string `json:"kind,omitempty"`
	// Accepted for LiveKit's SDKs, and without effect.
	KindDetails []string `json:"kindDetails,omitempty"`
	// The [grants](#grants).
	Video *Grant `json:"video,omitempty"`
	// Grants for telephony. They have no effect, because Meridian has no such service.
	SIP json.RawMessage `json:"sip,omitempty"`
	// Grants for LiveKit's agent API. They have no effect: a worker needs the grant `agent` in `video`.
	Agent json.RawMessage `json:"agent,omitempty"`
	// Settings that apply if this join opens the room: `metadata`, `maxParticipants`, `emptyTimeout`, `departureTimeout`, `minPlayoutDelay`,
	// `maxPlayoutDelay`, `syncStreams`, `agents` and `egress`.
	RoomConfig json.RawMessage `json:"roomConfig,omitempty"`
	// Not supported: a join with it is refused. Put the settings into `roomConfig`.
	RoomPreset string `json:"roomPreset,omitempty"`
	// The digest of a webhook's body, in the token with which a node signs that webhook.
	SHA256 string `json:"sha256,omitempty"`
	// Any text about the participant, which others can read. The limit of the whole token applies.
	Metadata string `json:"metadata,omitempty"`
	// Pairs of key and value about the participant, which others can read.
	Attributes map[string]string `json:"attributes,omitempty"`
	// A hash of the name, metadata and attributes in the participant's first token.
	Profile uint64 `json:"meridianProfile,omitempty,string"`
	// The expiry of the participant's first token, if that does not say when it was issued. Revocations go by it.
	FirstExpiry int64 `json:"meridianFirstExpiry,omitempty"`
	// The ID of the participant, by which another node continues the session.
	Participant string `json:"meridianParticipant,omitempty"`
	// How often the client has joined again as this participant.
	Rejoins uint32 `json:"meridianRejoins,omitempty"`
	// The version of the participant's record when the token was made.
	Version uint32 `json:"meridianVersion,omitempty"`
	// The node has asked the client to move, and is ready to hand over its connection.
	Moves bool `json:"meridianMoves,omitempty"`
	// The node that gave the token. It tells another node that the client comes from one that has failed.
	Node string `json:"meridianNode,omitempty"`
	// The nearer node that the client was moved to. Other nodes forward its resumes there.
	Edge string `json:"meridianEdge,omitempty"`
	// The client is not moved to a nearer node, because it has chosen its region or was asked to move once.
	Stays bool `json:"meridianStays,omitempty"`
	// The user of a call. The token holds only while the state of the call lets that user in.
	User string `json:"meridianUser,omitempty"`
	// A random name for a bearer who has chosen the identity. The token cannot replace another participant with that identity.
	Guest string `json:"meridianGuest,omitempty"`
	// The sign-in with a passkey that the token comes from. The token ends when its device is signed out.
	SignIn string `json:"meridianSignIn,omitempty"`
	// The only device ID that the bearer may use in the calls API.
	Device string `json:"meridianDevice,omitempty"`
}

// Verify checks the signature and validity period of raw at time now and returns its claims. The error wraps ErrUnknownKey if the
// signing key is unknown, ErrMalformed if raw is no token, ErrExpired if it has expired, otherwise ErrInvalid. It never contains the
// token or a secret.
func Verify(keys Keys, raw string, now time.Time) (*Claims, error) {
	if len(raw) > MaxTokenBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, at most %d allowed", ErrMalformed, len(raw), MaxTokenBytes)
	}
	var w wire
	_, err := jwt.ParseWithClaims(raw, &w, func(*jwt.Token) (any, error) {
		var set jwt.VerificationKeySet
		for _, secret := range keys.secrets(w.Issuer) {
			set.Keys = append(set.Keys, []byte(secret))
		}
		if len(set.Keys) == 0 {
			return nil, ErrUnknownKey
		}
		return set, nil
	},
		jwt.WithValidMethods([]string{jwt.SigningMethodHS256.Alg()}),
		jwt.WithExpirationRequired(),
		jwt.WithLeeway(Leeway),
		jwt.WithTimeFunc(func() time.Time { return now }),
	)
	switch {
	case err == nil:
		return w.claims(), nil
	case errors.Is(err, ErrUnknownKey) && IsMade(w.Issuer):
		return nil, fmt.Errorf("%w: %.64q: this node has no such key: sign with a current key of your project; if it is one, the node may have a wrong projects.seal_key",
			ErrUnknownKey, w.Issuer)
	case errors.Is(err, ErrUnknownKey):
		return nil, fmt.Errorf("%w: %.64q: this mesh has no such key: sign with a key from its configuration, or a current key of your project", ErrUnknownKey, w.Issuer)
	case errors.Is(err, jwt.ErrTokenExpired):
		return nil, fmt.Errorf("%w: it ended %s ago; this node's clock says %s", ErrExpired, between(w.ExpiresAt.Time, now), clock(now))
	case errors.Is(err, jwt.ErrTokenNotValidYet):
		return nil, fmt.Errorf("%w: token is not valid yet: it begins in %s; this node's clock says %s: set the clock that is wrong, here or where tokens are made",
			ErrInvalid, between(now, w.NotBefore.Time), clock(now))
	case errors.Is(err, jwt.ErrTokenSignatureInvalid) && w.Issuer != "":
		return nil, fmt.Errorf("%w: signature is invalid: API key %.64q has a different secret on this node", ErrInvalid, w.Issuer)
	case errors.Is(err, jwt.ErrTokenRequiredClaimMissing):
		return nil, fmt.Errorf("%w: expiry is missing: set exp in the token", ErrInvalid)
	default:
		return nil, fmt.Errorf("%w: token is malformed", ErrMalformed)
	}
}

// between formats a duration: in days from two days on, otherwise to the second.
func between(from, to time.Time) string {
	d := to.Sub(from)
	if d >= 48*time.Hour {
		return fmt.Sprintf("%d days", d/(24*time.Hour))
	}
	return d.Round(time.Second).String()
}

func clock(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// start returns when the validity of a new token with these claims begins, in seconds; 0 if the token they come from does not say.
func (c *Claims) start(now time.Time) int64 {
	switch {
	case c.Expires.IsZero(): // the claims come from no token
		return now.Unix()
	case c.NotBefore.IsZero():
		return 0
	}
	return c.NotBefore.Unix()
}

// minted is the payload of a new token. Its times take the place of those in wire, which are slow to encode.
type minted struct {
	wire
	ExpiresAt int64 `json:"exp"`
	NotBefore int64 `json:"nbf,omitempty"`
	IssuedAt  int64 `json:"iat"`
}

// header is the first part of every new token.
var header = base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "."

// sign returns the compact form of a token (RFC 7515 §7.1).
func sign(m *minted, secret string) (string, error) {
	payload, err := json.Marshal(m)
	if err != nil {
		return "", err
	}
	encoding := base64.RawURLEncoding
	raw := make([]byte, 0, len(header)+encoding.EncodedLen(len(payload))+len(".")+encoding.EncodedLen(sha256.Size))
	raw = encoding.AppendEncode(append(raw, header...), payload)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(raw)
	return string(encoding.AppendEncode(append(raw, '.'), mac.Sum(payload[:0]))), nil
}

// Mint signs c with an API key's secret. The token is valid from now for ttl, or for DefaultTTL if ttl is not positive. Claims of
// a verified token keep the start of its validity, so that whoever revokes that token revokes the new one, too. It fails if the key
// or the secret is empty, if the grants of c are not valid JSON, or if the token would exceed MaxTokenBytes.
func Mint(key, secret string, c Claims, ttl time.Duration, now time.Time) (string, error) {
	if ttl <= 0 {
		ttl = DefaultTTL
	}
	return MintUntil(key, secret, c, now.Add(ttl), now)
}

// MintUntil is Mint for a token that ends at a given time, which may have passed.
func MintUntil(key, secret string, c Claims, end, now time.Time) (string, error) {
	if key == "" || secret == "" {
		return "", errors.New("token: an API key and its secret are needed to sign")
	}
	if (c.APIKey != "" || c.Project != mesh.DefaultProject) && ProjectOf(key) != c.Project {
		return "", errors.New("token: the API key is of another project than the claims")
	}
	w := wire{
		RegisteredClaims: jwt.RegisteredClaims{Issuer: key, Subject: string(c.Identity)},
		Identity:         string(c.Identity),
		Name:             c.Name,
		Kind:             c.Kind,
		KindDetails:      c.KindDetails,
		Video:            &c.Grant,
		SIP:              c.SIP,
		Agent:            c.Agent,
		RoomConfig:       c.RoomConfig,
		RoomPreset:       c.RoomPreset,
		SHA256:           c.SHA256,
		Metadata:         c.Metadata,
		Profile:          c.profile,
		FirstExpiry:      c.Date().Expiry,
		Participant:      string(c.Participant),
		Rejoins:          c.Rejoins,
		Version:          c.Version,
		Moves:            c.Moves,
		Node:             string(c.Node),
		Edge:             string(c.Edge),
		Stays:            c.Stays,
		User:             c.User,
		Guest:            c.Guest,
		SignIn:           c.SignIn,
		Device:           c.Device,
		Attributes:       c.Attributes,
	}
	raw, err := sign(&minted{wire: w, ExpiresAt: end.Unix(), NotBefore: c.start(now), IssuedAt: now.Unix()}, secret)
	if err != nil {
		return "", fmt.Errorf("token: sign: %w", err)
	}
	if len(raw) > MaxTokenBytes {
		return "", fmt.Errorf("token: it would have %d bytes, at most %d allowed", len(raw), MaxTokenBytes)
	}
	return raw, nil
}

func (w *wire) claims() *Claims {
	c := &Claims{
		APIKey:      w.Issuer,
		Project:     ProjectOf(w.Issuer),
		Identity:    mesh.Identity(w.Subject),
		Name:        w.Name,
		Metadata:    w.Metadata,
		profile:     w.Profile,
		Participant: mesh.ParticipantID(w.Participant),
		Rejoins:     w.Rejoins,
		Version:     w.Version,
		Moves:       w.Moves,
		Node:        mesh.NodeID(w.Node),
		Edge:        mesh.NodeID(w.Edge),
		Stays:       w.Stays,
		User:        w.User,
		Guest:       w.Guest,
		SignIn:      w.SignIn,
		Device:      w.Device,
		Attributes:  w.Attributes,
		Kind:        EnumName(w.Kind),
		KindDetails: enumNames(w.KindDetails),
		SIP:         w.SIP,
		Agent:       w.Agent,
		RoomConfig:  w.RoomConfig,
		RoomPreset:  w.RoomPreset,
		SHA256:      w.SHA256,
	}
	if c.Identity == "" {
		c.Identity = mesh.Identity(cmp.Or(w.Identity, w.ID))
	}
	if w.Video != nil {
		c.Grant = *w.Video
	}
	if w.ExpiresAt != nil {
		c.Expires = w.ExpiresAt.Time
	}
	switch {
	case w.NotBefore != nil && w.NotBefore.Unix() > 0: // Some SDKs set it to 0.
		c.NotBefore = w.NotBefore.Time
	case w.FirstExpiry != 0:
		c.firstExpiry = w.FirstExpiry
	case w.IssuedAt != nil && w.IssuedAt.Unix() > 0:
		c.NotBefore = w.IssuedAt.Time
	default:
		c.firstExpiry = c.Expires.Unix()
	}
	return c
}

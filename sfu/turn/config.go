package turn

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// Config configures a Server.
type Config struct {
	// URLs are the addresses of this node's TURN server for clients. Empty: it relays nobody.
	URLs []string
	// UDP is the address for TURN over UDP. Invalid: none.
	UDP netip.AddrPort
	// Bitrate is the maximum for each participant in each direction, in bits per second.
	Bitrate int
	// External are other TURN and STUN servers that clients get as well.
	External []External
}

// External is a TURN or STUN server that is not part of the mesh.
type External struct {
	// URLs begin with turn:, turns: or stun:. All use the same credentials.
	URLs []string
	// Username and Credential are the same for all clients.
	Username, Credential string
	// Secret is shared with the server, and creates credentials for each participant. coturn calls it static-auth-secret.
	Secret string
	// TTL is how long those credentials are valid. Default 6 h.
	TTL time.Duration
}

// ICEServer is a server for a client, with its credentials.
type ICEServer struct {
	URLs                 []string
	Username, Credential string
}

// credentialLife is how long credentials of external servers are valid. Those of this node end when the participant leaves.
const credentialLife = 6 * time.Hour

// Validate returns all problems of a server.
func (e *External) Validate() error {
	var errs []error
	if len(e.URLs) == 0 {
		errs = append(errs, errors.New("urls: name at least one, such as turn:turn.example.org:3478"))
	}
	if e.TTL < 0 {
		errs = append(errs, errors.New("ttl: must not be negative"))
	}
	needed := false
	for _, u := range e.URLs {
		scheme, host, _ := strings.Cut(u, ":")
		switch {
		case host == "" || strings.HasPrefix(host, "/") || strings.ContainsAny(host, " @"):
			errs = append(errs, fmt.Errorf("urls: %q is not the address of a server: write it as turn:turn.example.org:3478", u))
		case scheme == "turn", scheme == "turns":
			needed = true
		case scheme != "stun" && scheme != "stuns":
			errs = append(errs, fmt.Errorf("urls: %q must begin with turn:, turns: or stun: as in turn:turn.example.org:3478", u))
		}
	}
	fixed := e.Username != "" || e.Credential != ""
	switch {
	case fixed && e.Secret != "":
		errs = append(errs, errors.New("secret: give either a secret, or username and credential"))
	case fixed && (e.Username == "" || e.Credential == ""):
		errs = append(errs, errors.New("username, credential: give both"))
	case needed && !fixed && e.Secret == "": // browsers reject a TURN server without credentials, and with it the whole call
		errs = append(errs, errors.New("secret: a TURN server needs a secret, or username and credential"))
	}
	return errors.Join(errs...)
}

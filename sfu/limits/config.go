package limits

import (
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Config contains the limits on clients. 0 means none, except for Tracks. The key in the configuration file is in parentheses.
type Config struct {
	// Participants is how many the node can carry. It passes further ones on to other nodes. Default 0 (participants).
	Participants int
	// Joins of new participants a second. Default: 100 for each processor (joins).
	Joins int
	// JoinsPerAddress is the same for one IPv4 address, or IPv6 network of 64 bits. Many phones share the address of their carrier.
	// Default 200 (joins_per_address).
	JoinsPerAddress int
	// JoinsPerKey is the same for the access tokens of one API key. Default 0 (joins_per_key).
	JoinsPerKey int
	// JoinsPerRoom is the same for one room. Default 200 (joins_per_room).
	JoinsPerRoom int
	// JoinsPerParticipant is the same for one identity in one room. Default 1 (joins_per_participant).
	JoinsPerParticipant int
	// Messages is how many signalling messages of a participant are read a second. Default 200 (messages).
	Messages int
	// MessageKB is how many kB of them are read a second. Default 1000 (message_kb).
	MessageKB int
	// DataKB is how many kB of data messages of a participant are forwarded a second. Default 10,000 (data_kb).
	DataKB int
	// Tracks is how many tracks a participant may publish at once. Default and maximum 64 (tracks).
	Tracks int
	// Subscriptions is how many tracks a participant receives at once. Default 1000 (subscriptions).
	Subscriptions int
	// RequestsPerAddress is how often a second one address may ask for an edge or a token. A backend may ask for all its users. Default 1000
	// (requests_per_address).
	RequestsPerAddress int
	// QueueDelay is how long a new join, ring or API request waits at an overloaded node before it is refused. 0 turns admission control off.
	// Default 500 ms (queue_delay).
	QueueDelay time.Duration
}

// DefaultConfig returns the defaults. They lie above what applications and people cause.
func DefaultConfig() Config {
	return Config{
		Joins: 100 * runtime.GOMAXPROCS(0), JoinsPerAddress: 200, JoinsPerRoom: 200, JoinsPerParticipant: 1,
		Messages: 200, MessageKB: 1000, DataKB: 10_000, Tracks: mesh.MaxSourcesPerMember, Subscriptions: 1000, RequestsPerAddress: 1000,
		QueueDelay: 500 * time.Millisecond,
	}
}

// Validate returns all problems, each with the key in the configuration file.
func (c Config) Validate() error {
	var errs []error
	for _, f := range []struct {
		key   string
		value int
	}{
		{"participants", c.Participants},
		{"joins", c.Joins},
		{"joins_per_address", c.JoinsPerAddress},
		{"joins_per_key", c.JoinsPerKey},
		{"joins_per_room", c.JoinsPerRoom},
		{"joins_per_participant", c.JoinsPerParticipant},
		{"messages", c.Messages},
		{"message_kb", c.MessageKB},
		{"data_kb", c.DataKB},
		{"subscriptions", c.Subscriptions},
		{"requests_per_address", c.RequestsPerAddress},
	} {
		if f.value < 0 {
			errs = append(errs, fmt.Errorf("limits.%s: must not be negative, is %d (0: no limit)", f.key, f.value))
		}
	}
	if c.QueueDelay != 0 && (c.QueueDelay < 50*time.Millisecond || c.QueueDelay > maxWait) {
		errs = append(errs, fmt.Errorf("limits.queue_delay: must be 50ms to %v, not %v (0: no admission control)", maxWait, c.QueueDelay))
	}
	if c.Messages > 0 && c.Messages < 20 {
		errs = append(errs, fmt.Errorf("limits.messages: clients need at least 20 a second, not %d", c.Messages))
	}
	if c.DataKB > 0 && c.DataKB < 100 {
		errs = append(errs, fmt.Errorf("limits.data_kb: must be at least 100, not %d: a single message may have 64 kB", c.DataKB))
	}
	if c.Tracks < 1 || c.Tracks > mesh.MaxSourcesPerMember {
		errs = append(errs, fmt.Errorf("limits.tracks: must be 1 to %d, not %d", mesh.MaxSourcesPerMember, c.Tracks))
	}
	return errors.Join(errs...)
}

package storage

import (
	"time"

	"github.com/meridian-sfu/meridian/internal/dialguard"
)

// OpenGuarded is Open for a bucket that a request has named. It connects only where a policy allows.
func OpenGuarded(c Config, policy dialguard.Policy) (*Store, error) {
	const dialTimeout = 30 * time.Second
	if c.S3.Bucket != "" && c.S3.Transport == nil {
		shared, err := sharedTransport()
		if err != nil {
			return nil, err
		}
		guard, direct := dialguard.Only(policy.Allows), shared.Clone()
		direct.Proxy, direct.DialContext = nil, guard.Dial(dialTimeout)
		c.S3.Transport = guard.OrProxy(direct, shared)
	}
	return Open(c)
}

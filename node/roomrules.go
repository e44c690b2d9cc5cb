package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/meridian-sfu/meridian/sfu/description"
)

// maxPlayoutDelay is the most that the RTP header extension for it can express.
const maxPlayoutDelay = 40950 * time.Millisecond

func (c *Config) validateRoomRules() error {
	var errs []error
	if err := description.Enabled(c.Media.Codecs).Validate(); err != nil {
		errs = append(errs, fmt.Errorf("rooms.enabled_codecs: %w", err))
	}
	switch low, high := c.Rooms.MinPlayoutDelay, c.Rooms.MaxPlayoutDelay; {
	case min(low, high) < 0 || max(low, high) > maxPlayoutDelay:
		errs = append(errs, fmt.Errorf("rooms.min_playout_delay, rooms.max_playout_delay: must be 0 to %s", maxPlayoutDelay))
	case high > 0 && low > high:
		errs = append(errs, fmt.Errorf("rooms.min_playout_delay: %s is above rooms.max_playout_delay, %s", low, high))
	}
	return errors.Join(errs...)
}

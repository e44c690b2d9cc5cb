package mesh

import (
	"fmt"
	"strconv"
	"strings"
)

// Ceilings limit the bitrate of each participant, in kbit/s of SRTP. 0 is none.
type Ceilings struct {
	Subscriber uint32 // of all that it receives
	Publisher  uint32 // of all that it sends
}

const (
	// SubscriberCeilingTag is the tag of a room's configuration that sets Ceilings.Subscriber.
	SubscriberCeilingTag = "meridian.subscriber_kbit"
	// PublisherCeilingTag is the tag that sets Ceilings.Publisher.
	PublisherCeilingTag = "meridian.publisher_kbit"
	// CeilingAttribute is a participant's own ceiling for each direction, such as that of a data saver.
	CeilingAttribute = "meridian.max_kbit"

	// MinCeiling has room for one microphone at the SDKs' default of 48 kbit/s, with the headers of its packets.
	MinCeiling = 64
	// videoCeiling is about the least that has room for video beside that microphone.
	videoCeiling = 150
	// MaxCeiling is more than any client takes.
	MaxCeiling = 1_000_000
)

// Within returns the lower ceiling of each direction.
func (c Ceilings) Within(other Ceilings) Ceilings {
	lower := func(a, b uint32) uint32 {
		if a == 0 || b == 0 {
			return a + b
		}
		return min(a, b)
	}
	return Ceilings{lower(c.Subscriber, other.Subscriber), lower(c.Publisher, other.Publisher)}
}

// CheckCeiling returns an error unless kbit is 0 or a possible ceiling.
func CheckCeiling(kbit int64) error {
	if kbit != 0 && (kbit < MinCeiling || kbit > MaxCeiling) {
		return fmt.Errorf("must be from %d kbit/s, which audio needs, to %d, or 0 for no ceiling", MinCeiling, MaxCeiling)
	}
	return nil
}

// CeilingWarnings returns a sentence for each ceiling that has no room for video. prefix is that of their keys.
func CeilingWarnings(prefix string, subscriberKbit, publisherKbit float64) (warnings []string) {
	warn := func(key string, kbit float64) {
		if kbit > 0 && kbit < videoCeiling {
			warnings = append(warnings, fmt.Sprintf("With %s at %g, calls have only audio: video needs about %d kbit/s or more.", prefix+key, kbit, videoCeiling))
		}
	}
	warn("subscriber_kbit", subscriberKbit)
	warn("publisher_kbit", publisherKbit)
	return warnings
}

// parseCeiling reads a ceiling. "0" gives MaxCeiling, so that it replaces an earlier ceiling.
func parseCeiling(text string) (uint32, error) {
	kbit, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("must be a whole number of kbit/s, such as 500, or 0 for no ceiling, not %.20q", text)
	}
	if err = CheckCeiling(kbit); err != nil {
		return 0, err
	}
	if kbit == 0 {
		return MaxCeiling, nil
	}
	return uint32(kbit), nil // #nosec G115 -- checked
}

// CeilingsOfTags returns the Ceilings in the tags of a room's configuration. It refuses a tag that looks like a misspelt one of them.
func CeilingsOfTags(tags map[string]string) (c Ceilings, err error) {
	for key, text := range tags {
		switch {
		case key == SubscriberCeilingTag:
			c.Subscriber, err = parseCeiling(text)
		case key == PublisherCeilingTag:
			c.Publisher, err = parseCeiling(text)
		case looksLikeCeiling(key):
			err = fmt.Errorf("the tags for bitrate ceilings are spelt %s and %s", SubscriberCeilingTag, PublisherCeilingTag)
		}
		if err != nil {
			return Ceilings{}, fmt.Errorf("tags: %.60s: %w", key, err)
		}
	}
	return c, nil
}

func looksLikeCeiling(key string) bool {
	const prefix = "meridian."
	return len(key) > len(prefix) && strings.EqualFold(key[:len(prefix)], prefix) && strings.Contains(strings.ToLower(key), "kb")
}

// CeilingsOfAttributes returns the Ceilings that a participant's CeilingAttribute sets. It refuses what looks like a misspelt one.
func CeilingsOfAttributes(attributes map[string]string) (Ceilings, error) {
	for key, text := range attributes {
		if key != CeilingAttribute && text != "" && looksLikeCeiling(key) {
			return Ceilings{}, fmt.Errorf("attributes: %.60s: the attribute for a bitrate ceiling is spelt %s", key, CeilingAttribute)
		}
	}
	text := attributes[CeilingAttribute]
	if text == "" {
		return Ceilings{}, nil
	}
	kbit, err := parseCeiling(text)
	if err != nil {
		return Ceilings{}, fmt.Errorf("attributes: %s: %w", CeilingAttribute, err)
	}
	return Ceilings{kbit, kbit}, nil
}

package mesh

import (
	"fmt"
	"strings"
)

// ReservedAttributeBytes of reserved attributes come on top of MaxAttributesBytes. So an application that uses all of
// its limit keeps no node from marking a participant, and no participant from refusing a recording.
const ReservedAttributeBytes = 2 << 10

// IsReservedAttribute reports whether an attribute is one of Meridian's own.
func IsReservedAttribute(key string) bool { return strings.HasPrefix(key, "meridian.") }

// CheckAttributes returns an error if all attributes of a participant together exceed their limit.
func CheckAttributes(attributes map[string]string) error {
	reserved := 0
	for k, v := range attributes {
		if IsReservedAttribute(k) {
			reserved += len(k) + len(v)
		}
	}
	if n := AttributesBytes(attributes) - min(reserved, ReservedAttributeBytes); n > MaxAttributesBytes {
		return fmt.Errorf("the participant's attributes would have %d bytes together, at most %d are allowed: "+
			"delete some by setting them to an empty value", n, MaxAttributesBytes)
	}
	return nil
}

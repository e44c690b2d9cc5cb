package description

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pion/sdp/v3"
)

// Arrange gives an offer the order of m-lines that an earlier offer had, and the MID of its data channels. Pion puts those last in its first offer,
// and afterwards follows the answer. The m-lines for media must have their MIDs already. Errors: ErrInvalid.
func Arrange(offer *sdp.SessionDescription, like []Section) error {
	left := slices.Clone(offer.MediaDescriptions)
	var arranged []*sdp.MediaDescription
	var mids []string
	for _, s := range like {
		i := slices.IndexFunc(left, func(m *sdp.MediaDescription) bool {
			mid, _ := m.Attribute(sdp.AttrKeyMID)
			return m.MediaName.Media == s.Media && (mid == s.MID || s.Kind() == 0)
		})
		if i < 0 {
			return fmt.Errorf("%w: the m-line with MID %q cannot be repeated", ErrInvalid, s.MID)
		}
		replaceAttribute(left[i].Attributes, sdp.AttrKeyMID, s.MID)
		arranged, mids = append(arranged, left[i]), append(mids, s.MID)
		left = slices.Delete(left, i, i+1)
	}
	if len(left) > 0 {
		return fmt.Errorf("%w: the earlier offer has no m-line for %s", ErrInvalid, left[0].MediaName.Media)
	}
	offer.MediaDescriptions = arranged
	replaceAttribute(offer.Attributes, sdp.AttrKeyGroup, "BUNDLE "+strings.Join(mids, " "))
	return nil
}

func replaceAttribute(attributes []sdp.Attribute, key, value string) {
	if i := slices.IndexFunc(attributes, func(a sdp.Attribute) bool { return a.Key == key }); i >= 0 {
		attributes[i].Value = value
	}
}

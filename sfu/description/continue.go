package description

import (
	"strconv"
	"strings"

	"github.com/pion/sdp/v3"
)

// Continue changes a description of the node so that the client takes it for one of its former node: it gets that node's fingerprint (RFC 8122),
// and its SSRCs (RFC 5576) in place of the keys of ssrcs.
func Continue(d *sdp.SessionDescription, fingerprint string, ssrcs map[uint32]uint32) {
	lists := [][]sdp.Attribute{d.Attributes}
	for _, m := range d.MediaDescriptions {
		lists = append(lists, m.Attributes)
	}
	replace := func(words []string) {
		for i, word := range words {
			if n, err := strconv.ParseUint(word, 10, 32); err == nil && ssrcs[uint32(n)] != 0 {
				words[i] = strconv.FormatUint(uint64(ssrcs[uint32(n)]), 10)
			}
		}
	}
	for _, list := range lists {
		for i, a := range list {
			words := strings.Split(a.Value, " ")
			switch a.Key {
			case "fingerprint":
				words = []string{fingerprint}
			case "ssrc":
				replace(words[:1])
			case "ssrc-group":
				replace(words[1:])
			}
			list[i].Value = strings.Join(words, " ")
		}
	}
}

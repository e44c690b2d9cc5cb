package rtpstream

// AllEncodings holds every encoding a source can have.
const AllEncodings EncodingSet = 1<<MaxEncodings - 1

// Limited is a sink that is notified when Source.Available changes. AvailableChanged runs on the goroutine that made the change and
// must not block.
type Limited interface{ AvailableChanged() }

// Available returns the encodings that can currently arrive: all of them, unless the link to this node has no bandwidth for the
// larger ones. Consumers then select from this set, and still state in their Demand what they would prefer.
func (s *Source) Available() EncodingSet {
	return AllEncodings &^ EncodingSet(s.withheld.Load()|s.blocked.Load()&^1)
}

// SetAvailable is called by the producer.
func (s *Source) SetAvailable(set EncodingSet) {
	withheld := uint32(AllEncodings &^ set)
	if s.withheld.Swap(withheld) != withheld {
		s.notifyLimited()
	}
}

func (s *Source) notifyLimited() {
	s.mu.Lock()
	subs := append([]*Subscription(nil), s.subs...)
	s.mu.Unlock()
	for _, sub := range subs {
		if l, ok := sub.sink.(Limited); ok {
			l.AvailableChanged()
		}
	}
}

package mesh

// Attributes of the participants of a room that is recorded.
const (
	// RecordingAttribute is the room's ConsentPolicy. A participant's node sets it once it has told the client of the recording; clients cannot.
	RecordingAttribute = "meridian.recording"
	// ConsentAttribute is the participant's answer: ConsentYes or ConsentNo.
	ConsentAttribute = "meridian.consent"
	// ConsentByAttribute is "key:" and the API key of the backend that has answered for the participant, if one has.
	ConsentByAttribute = "meridian.consent_by"
)

// The values of ConsentAttribute.
const (
	ConsentYes = "yes"
	ConsentNo  = "no"
)

// ConsentPolicy decides who is recorded.
type ConsentPolicy string

// The policies, from the weakest to the strictest.
const (
	ConsentTold     ConsentPolicy = "told"     // everybody who does not decline
	ConsentAsked    ConsentPolicy = "asked"    // everybody who agrees
	ConsentRequired ConsentPolicy = "required" // the same, and the others are removed from the room
)

// Strictness orders the policies. It is 0 for an unknown one.
func (c ConsentPolicy) Strictness() int {
	switch c {
	case ConsentTold:
		return 1
	case ConsentAsked:
		return 2
	case ConsentRequired:
		return 3
	}
	return 0
}

// Recordable reports whether the participant knows of a recording with this policy, and may be in it. Agents are programs, and are not asked.
func (p *Participant) Recordable(policy ConsentPolicy) bool {
	answer := p.Attributes[ConsentAttribute]
	if p.Permission.Hidden || p.Attributes[RecordingAttribute] == "" || answer == ConsentNo {
		return false
	}
	return policy == ConsentTold || answer == ConsentYes || p.Helper()
}

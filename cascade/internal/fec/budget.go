package fec

// Limits of the bytes that repair may use.
const (
	RepairPercent   = 27        // bytes of parity, copies and retransmissions for each 100 bytes of media
	RepairRate      = 1_000_000 // … or bits per second, if that is more
	StartSavings    = 16 << 10  // bytes available at the start; also the minimum that can be saved up
	maxSavings      = 160 << 10 // … and the maximum; in between, the bytes of about a second can be saved up
	budgetKeep      = 0.9       // share of the recent values that counts in the next round
	levelBytes      = 8 << 10   // bytes over which the two limits are compared
	maxPerMediaByte = 4         // maximum use of repair bytes for each byte of media
	plentySavings   = 0.5       // share of the maximum savings below which less parity is planned
)

// Kind is the purpose of repair bytes. If they are short, the lower kinds are refused first.
type Kind uint8

// All purposes, the first to be refused first.
const (
	Parity              Kind = iota
	RetransmissionCopy       // copies of retransmissions
	VideoRetransmission      // retransmissions of video
	AudioCopy                // copies of audio
	AudioRetransmission      // retransmissions of audio
	numKinds
)

// reserved is the share of the maximum savings that each kind must leave. Retransmissions of audio may overdraw the
// budget.
var reserved = [numKinds]float64{0.25, 0.1875, 0.125, 0.0625, -0.2}

// Budget is a token bucket for all bytes that repair losses. It has no lock and no clock.
type Budget struct {
	Bytes  float64 // bytes that may be sent; negative if audio has overdrawn them
	most   float64 // maximum of bytes
	recent float64 // bytes of repair earned over about the last second …
	Media  float64 // … and bytes of media sent
	earned float64 // bytes earned since the latest round …
	sent   float64 // … and bytes of media sent
	behind float64 // bytes by which RepairRate exceeds what media has earned
}

// NewBudget returns the budget of a new link.
func NewBudget() Budget { return Budget{Bytes: StartSavings, most: StartSavings} }

// Earn adds the share of media that is sent.
func (b *Budget) Earn(bytes int) {
	b.sent += float64(bytes)
	b.add(float64(bytes) * RepairPercent / 100)
}

func (b *Budget) add(n float64) {
	b.earned += n
	b.Bytes = min(b.Bytes+n, b.most)
}

// Round adapts the budget to the rate of the media. It is called ten times a second. least is the number of bytes for
// repair since the previous round that do not depend on the media.
func (b *Budget) Round(least float64) {
	if b.behind = max(b.behind+least-b.earned, -levelBytes); b.behind > 0 {
		b.add(b.behind)
		b.behind = 0
	}
	b.recent, b.earned = b.recent*budgetKeep+b.earned, 0
	b.Media, b.sent = b.Media*budgetKeep+b.sent, 0
	b.most = min(max(b.recent, StartSavings), maxSavings)
	b.Bytes = min(b.Bytes, b.most)
}

// PerMediaByte returns how many bytes of repair there are for each byte of media.
func (b *Budget) PerMediaByte() float64 {
	return min(max(b.recent/max(b.Media, 1), RepairPercent/100.0), maxPerMediaByte)
}

// Unused returns how many of the bytes of RepairRate the media leaves for repair: 1 up to that rate of media, 0 from
// twice the rate on. It follows a rising rate sooner than worth.
func (b *Budget) Unused() float64 {
	const rate = RepairRate / 8
	return min(max((2*rate-b.Media)/rate, 0), 1)
}

// Left returns how many bytes of a kind may be sent; negative if that kind is refused.
func (b *Budget) Left(kind Kind) float64 { return b.Bytes - reserved[kind]*b.most }

// Allows reports whether bytes of a kind may be sent.
func (b *Budget) Allows(kind Kind, bytes int) bool { return b.Left(kind) >= float64(bytes) }

// Take takes the bytes from the budget if they may be sent.
func (b *Budget) Take(kind Kind, bytes int) bool {
	if !b.Allows(kind, bytes) {
		return false
	}
	b.Bytes -= float64(bytes)
	return true
}

// SavedShare returns the share of parity to be saved because bytes become short, 0 to 1. Without it, the last symbols of a
// window would be refused.
func (b *Budget) SavedShare() float64 {
	least := reserved[Parity]
	return min(max((plentySavings-b.Bytes/b.most)/(plentySavings-least), 0), 1)
}

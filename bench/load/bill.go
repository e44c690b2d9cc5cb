package load

import (
	"sync/atomic"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtp"
)

// Bill is what all clients of a run have used from their first join to their last leave, as they count it themselves. It has the definitions of a
// project's usage: a client's time runs while its signalling is connected, and bytes are those of whole SRTP packets.
type Bill struct {
	ParticipantMinutes float64 `json:"participant_minutes"`
	BytesIn            int64   `json:"bytes_in"`  // Publishers have sent them.
	BytesOut           int64   `json:"bytes_out"` // Subscribers have received them. What the unread ones discard is missing.
}

// bill counts for a Bill. It is safe for concurrent use.
type bill struct {
	connected, sent, received atomic.Int64 // The first is a time.Duration.
}

func (b *bill) result() Bill {
	return Bill{time.Duration(b.connected.Load()).Minutes(), b.sent.Load(), b.received.Load()}
}

// sentBytes counts what publishers send. It is their first interceptor, which is next to the encryption, so it also sees retransmissions.
type sentBytes struct {
	interceptor.NoOp
	bill *bill
}

// NewInterceptor implements interceptor.Factory.
func (s *sentBytes) NewInterceptor(string) (interceptor.Interceptor, error) { return s, nil }

// BindLocalStream implements interceptor.Interceptor.
func (s *sentBytes) BindLocalStream(_ *interceptor.StreamInfo, next interceptor.RTPWriter) interceptor.RTPWriter {
	return interceptor.RTPWriterFunc(func(header *rtp.Header, payload []byte, a interceptor.Attributes) (int, error) {
		encrypted, err := next.Write(header, payload, a)
		s.bill.sent.Add(int64(encrypted))
		return encrypted, err
	})
}

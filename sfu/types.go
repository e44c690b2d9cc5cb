package sfu

import (
	"errors"
	"net/netip"
	"time"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/sfu/bwe"
	"github.com/meridian-sfu/meridian/sfu/media"
	"github.com/meridian-sfu/meridian/sfu/media/layers"
	"github.com/meridian-sfu/meridian/sfu/transport"
)

// Offer lists the addresses to which clients are told to send media. Config.Offer returns it.
type Offer = transport.Offer

// Wanted is what a client wants of a source it is subscribed to.
type Wanted = layers.Wanted

// QualityUnset in Wanted means that the client requested no quality.
const QualityUnset = layers.QualityUnset

// PlayoutDelay is how long a client should wait before it displays a picture.
type PlayoutDelay = media.PlayoutDelay

// SubscriptionStats are the statistics of one subscription.
type SubscriptionStats = media.SubscriptionStats

// Counters has the counters of a client's media.
type Counters = media.Counters

// Delivery counts packets between a client and the node, before repair.
type Delivery = media.Delivery

// PublishedCounters has the counters of a source that a client sends.
type PublishedCounters = media.PublishedCounters

// SubscriptionCounters has the counters of a source that a client receives.
type SubscriptionCounters = media.SubscriptionCounters

// CheckExclude returns an error if an entry of Config.Exclude is invalid.
func CheckExclude(entry string) error { return transport.CheckExclude(entry) }

// Errors returned by Endpoint.Err and SendData.
var (
	ErrClosed       = errors.New("sfu: closed")
	ErrOverloaded   = errors.New("sfu: endpoint command queue overflowed")
	ErrPanicked     = errors.New("sfu: reading what the client wrote panicked")
	ErrSlowReader   = errors.New("sfu: reliable data is not read fast enough")
	ErrCandidate    = errors.New("sfu: candidate") // reported by Handler.NegotiationFailed: the client's other candidates are used
	ErrDataTooLarge = errors.New("sfu: data message too large")
)

// Target names one of a client's peer connections. The values are those of the signalling protocol.
type Target uint8

// The targets. With a single peer connection everything is Publisher.
const (
	Publisher Target = iota
	Subscriber
)

// Description is a session description from or for a client.
type Description struct {
	Type string // "offer" or "answer"
	SDP  string
	ID   uint32 // an answer has the ID of its offer; 0 is no ID

	// MidToTrack maps each m-line on which the node sends to its source. It is set on descriptions by the node.
	MidToTrack map[string]string
}

// State is the connection state of an endpoint.
type State uint8

// The states.
const (
	Connecting   State = iota
	Connected          // the primary peer connection is up
	Disconnected       // nothing received for a while; may recover
	Failed             // recovers only with an ICE restart or a new endpoint
)

// String returns the state in lower case.
func (s State) String() string {
	switch s {
	case Connecting:
		return "connecting"
	case Connected:
		return "connected"
	case Disconnected:
		return "disconnected"
	case Failed:
		return "failed"
	}
	return "unknown"
}

// Handler receives the events of an endpoint. Its methods are called from the endpoint's own goroutine, in order, and
// never under a lock. They must not block for long. They may call methods of the Endpoint.
type Handler interface {
	// SendDescription sends an offer or answer to the client.
	SendDescription(t Target, d Description)
	// SendCandidate sends a candidate to the client, an RTCIceCandidateInit in JSON.
	SendCandidate(t Target, candidateJSON string)
	// NeedSections asks a client with a single peer connection for an offer with this many more recvonly m-lines. With
	// both zero, any offer will do.
	NeedSections(audios, videos int)
	// NegotiationFailed reports an invalid description or candidate of the client. The endpoint ignores it and
	// continues.
	NegotiationFailed(t Target, err error)
	// Published reports that an expected source was negotiated. Codec, MID, extensions and encodings of src are set.
	Published(src mesh.Source, media *rtpstream.Source)
	// Unpublished reports that the client stopped sending a source.
	Unpublished(id mesh.SourceID)
	// DemandChanged reports what all subscribers in the mesh need of a video source of the client. A higher demand is
	// reported at once, a lower one after a while.
	DemandChanged(id mesh.SourceID, d rtpstream.Demand)
	// PausedChanged reports sources that were paused for lack of bandwidth, and those that were resumed. It may repeat a pause.
	PausedChanged(list []Paused)
	// CodecRefused reports that the client does not support the codec of a source it is subscribed to. The source will
	// not be sent.
	CodecRefused(id mesh.SourceID)
	// Data handles one message of a data channel, and owns the payload. Unlike the other methods it is called from a
	// goroutine of the channel, possibly once more after Done. It may block, which stops the reading of the channel.
	Data(reliable bool, label string, payload []byte)
	// StateChanged reports the connection state.
	StateChanged(s State)
}

// SendingHandler is a Handler that also learns when media begins to flow to its client.
type SendingHandler interface {
	Handler
	// Sending reports, once for each subscription, that it is negotiated and the connection is up.
	Sending(id mesh.SourceID)
}

// Paused says whether a source is paused for a client for lack of bandwidth.
type Paused struct {
	Publisher mesh.ParticipantID
	Source    mesh.SourceID
	Paused    bool
}

// EndpointConfig describes a client and its permissions.
type EndpointConfig struct {
	ID             mesh.ParticipantID
	Project        mesh.Project
	Addr           netip.Addr // of its signalling connection; may be invalid
	SinglePC       bool       // a single peer connection, on which the client always offers
	CanPublish     bool
	CanSubscribe   bool
	Ringing        bool     // without CanSubscribe, subscriptions are negotiated but not sent
	Protocol       int      // version of the signalling protocol
	AdaptiveStream bool     // the client reports the size of what it displays: video starts small
	PlainAudio     bool     // the client gets audio without redundancy, even if it negotiated RED
	Resumed        *Resumed // the client goes on with the peer connection that it had to another node; nil without one
	Pion           bool     // the client is made of Pion and needs workarounds: see outgoing.keepSendonly and pionAnswerLead
	OneOffer       bool     // the client makes one offer, in which every m-line it will ever have is: see oneoffer.go
	OnlyTCP        bool     // the client gets no candidates for UDP, if the node has a port for TCP
	AbandonsMLines bool     // the client never sends again on an m-line that it made inactive: see description.RejectAbandoned
}

// Subscribe describes a source that a client will receive.
type Subscribe struct {
	Publisher mesh.ParticipantID
	Source    mesh.Source
	Media     *rtpstream.Source

	Playout PlayoutDelay // for video
	Stream  string       // sources with the same Stream and Publisher are played in sync; empty: the source alone
}

// EndpointStats are the statistics of an endpoint.
type EndpointStats struct {
	State         State
	RTT           time.Duration // from the latest receiver report; 0 is unknown
	Estimate      int64         // estimated bandwidth to the client in bits per second; 0 if the client sends no feedback
	Used, Wish    int64         // bits per second of the estimate that are used, and that all wanted sources would need; 0 without an estimate
	Way           bwe.Stats     // state of the bandwidth estimator
	Published     []StreamStats
	Subscriptions []SubscriptionStats
}

// StreamStats are the statistics of one received encoding.
type StreamStats struct {
	Source   mesh.SourceID
	Encoding uint8
	rtpstream.Stats
}

package pipeline

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"

	"github.com/meridian-sfu/meridian/internal/media/rtpstream"
	"github.com/meridian-sfu/meridian/internal/mesh"
	"github.com/meridian-sfu/meridian/services/ingress/internal/frame"
	"github.com/meridian-sfu/meridian/sfu/participant"
)

const (
	payloadBytes   = 1160 // of video, as in browsers' packets
	levelExtension = 1
	reportInterval = time.Second
	streamName     = "camera" // of both tracks, whatever their sources: browsers synchronize within a stream
)

// ErrUnpublished is the error of Run after the room has ended one of its tracks.
var ErrUnpublished = errors.New("the room has ended the track: the participant left, or lost its permission to publish")

// track packetizes the frames of a published source.
type track struct {
	source  mesh.Source
	to      *participant.Track
	epoch   time.Time // the wall clock at the timeline's zero
	streams []stream
	buf     [rtpstream.MaxPacketBytes]byte
}

type stream struct {
	payloader      rtp.Payloader
	header         rtp.Header
	zero           uint32 // the timestamp at the timeline's zero
	begun          bool
	last, reported time.Duration
}

// publish adds a track to the room.
func (p *pipeline) publish(source mesh.Source) (*track, error) {
	t := &track{epoch: p.epoch}
	source.StreamName = streamName
	for i := range source.Encodings {
		s := stream{zero: rand.Uint32(), header: rtp.Header{Version: 2, PayloadType: 96, SSRC: rand.Uint32() | 1, SequenceNumber: uint16(rand.Uint32())}}
		if s.payloader = payloader(frame.Codec(source.MIMEType)); source.Kind == mesh.Audio {
			s.header.PayloadType = 111
		}
		source.Encodings[i].SSRC, t.streams = s.header.SSRC, append(t.streams, s)
	}
	var err error
	if t.to, err = participant.PublishTrack(p.member, source, p.requests); err != nil {
		return nil, fmt.Errorf("publish the track %q: %w", source.Name, err)
	}
	t.source = source
	t.source.ID = mesh.SourceID(t.to.Media.Info.ID)
	return t, nil
}

func payloader(codec frame.Codec) rtp.Payloader {
	switch codec {
	case frame.H264:
		return &codecs.H264Payloader{DisableStapA: true} // Its aggregate has room for one PPS only.
	case frame.VP8:
		return &codecs.VP8Payloader{EnablePictureID: true}
	case frame.VP9:
		return &codecs.VP9Payloader{}
	case frame.AV1:
		return &codecs.AV1Payloader{}
	}
	return &codecs.OpusPayloader{}
}

func (p *pipeline) unpublish(t *track) {
	if t != nil {
		p.member.Unpublish(t.source.ID)
	}
}

// write sends a frame, at a later time than the one before. level is that of audio, or rtpstream.NoAudioLevel.
func (t *track) write(encoding int, at time.Duration, data []byte, level uint8) error {
	s := &t.streams[encoding]
	if s.begun {
		at = max(at, s.last+time.Millisecond)
	}
	s.header.Timestamp = s.zero + uint32(ticks(at, t.source.ClockRate))
	if !s.begun || at-s.reported >= reportInterval {
		s.reported = at
		t.to.Media.Stream(uint8(encoding)).SetClock(rtpstream.SenderClock{NTP: ntp(t.epoch.Add(at)), RTPTimestamp: s.header.Timestamp})
	}
	s.begun, s.last = true, at
	payloads := s.payloader.Payload(payloadBytes, data)
	for i, payload := range payloads {
		s.header.SequenceNumber++
		packet := rtp.Packet{Header: s.header, Payload: payload}
		packet.Marker = t.source.Kind == mesh.Video && i == len(payloads)-1
		if level != rtpstream.NoAudioLevel {
			_ = packet.SetExtension(levelExtension, []byte{level}) // fails for other IDs and sizes only
		}
		n, err := packet.MarshalTo(t.buf[:])
		if err == nil {
			err = t.to.WriteRTP(uint8(encoding), t.buf[:n])
		}
		if errors.Is(err, io.ErrClosedPipe) {
			return ErrUnpublished
		} else if err != nil {
			return err
		}
	}
	return nil
}

// ticks rounds a time to the units of a clock.
func ticks(d time.Duration, rate uint32) int64 {
	return int64(d/time.Second)*int64(rate) + int64((d%time.Second*time.Duration(rate)).Round(time.Second)/time.Second)
}

// ntp returns the seconds since 1900 in 32.32 bits (RFC 3550 §4).
func ntp(t time.Time) uint64 {
	const unixEpoch = 2_208_988_800
	return uint64(t.Unix()+unixEpoch)<<32 | uint64(t.Nanosecond())<<32/uint64(time.Second)
}

// requests passes the viewers' requests for keyframes to Run's goroutine.
type requests chan rtpstream.KeyframeReason

// RequestKeyframe implements rtpstream.Feedback. All layers have their keyframes together.
func (r requests) RequestKeyframe(_ uint8, why rtpstream.KeyframeReason) {
	select {
	case r <- why:
	default:
	}
}

// DemandChanged implements rtpstream.Feedback.
func (requests) DemandChanged() {}

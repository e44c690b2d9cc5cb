package rtpstream

import "strings"

// DependencyDescriptorURI identifies the dependency descriptor header extension in SDP.
const DependencyDescriptorURI = "https://aomediacodec.github.io/av1-rtp-spec/#dependency-descriptor-rtp-header-extension"

// MaxSpatial is the maximum number of spatial layers in a stream.
const MaxSpatial = vp9MaxSpatial

// Structure describes the spatial layers of a stream.
type Structure struct {
	Spatials int // 1 to MaxSpatial
	HasSizes bool
	Sizes    [MaxSpatial]PictureSize // by spatial layer
}

type codec uint8

const (
	codecOther codec = iota
	codecVP8
	codecVP9
	codecAV1
	codecH264
	codecH265
)

func codecOf(mime string) codec {
	_, name, _ := strings.Cut(mime, "/")
	switch strings.ToUpper(name) {
	case "VP8":
		return codecVP8
	case "VP9":
		return codecVP9
	case "AV1":
		return codecAV1
	case "H264":
		return codecH264
	case "H265":
		return codecH265
	}
	return codecOther
}

// Structure returns what is known of the stream's spatial layers, or nil. It must not be modified.
func (s *Stream) Structure() *Structure { return s.structure.Load() }

// Describe sets the layer fields of a video packet. They come from the payload descriptor (VP8, VP9), else from the dependency
// descriptor, else from the readable part of the payload. A producer that receives from a client calls it before Write.
func (s *Stream) Describe(p *Packet) {
	switch payload := p.Payload(); {
	case s.source.Info.Audio || len(payload) == 0:
	case s.codec == codecVP8:
		p.MarkVP8()
	case s.codec == codecVP9:
		s.describeVP9(p, payload)
	case s.describeDependencies(p):
	case s.codec == codecAV1:
		s.describeAV1(p, payload)
	case s.codec == codecH264:
		p.Keyframe = h264Keyframe(payload)
	case s.codec == codecH265:
		p.Keyframe = h265Keyframe(payload)
	}
}

// DescribeAlone is Describe for a packet whose stream is not known yet. It finds the start of a keyframe.
func DescribeAlone(info SourceInfo, p *Packet) {
	s := Stream{source: &Source{Info: info}, codec: codecOf(info.MIMEType)}
	s.Describe(p)
}

// Complete is like Describe for a producer that already knows keyframes and layers: it sets only the other fields.
func (s *Stream) Complete(p *Packet) {
	keyframe, spatial, temporal := p.Keyframe, p.Spatial, p.Temporal
	s.Describe(p)
	p.Keyframe, p.Spatial, p.Temporal = keyframe, spatial, temporal
	s.noteSpatialLayer(spatial)
}

func (s *Stream) describeVP9(p *Packet, payload []byte) {
	d, err := ParseVP9(payload)
	if err != nil {
		return
	}
	p.Described, p.Keyframe = true, d.Keyframe()
	p.FrameStart, p.FrameEnd = d.Start, d.End
	if d.HasLayers {
		p.Spatial, p.Temporal = d.SID, d.TID
		if d.SwitchUp && d.TID > 0 { // encoders use U for pictures predicted from lower temporal layers only
			p.RiseFrom, p.RiseTo = d.TID-1, d.TID
		}
	}
	if d.HasStructure {
		s.setStructure(Structure{Spatials: int(d.Structure.Spatials), HasSizes: d.Structure.HasSizes, Sizes: d.Structure.Sizes})
	}
	s.noteSpatialLayer(p.Spatial)
}

// describeDependencies reports whether p has a dependency descriptor that could be parsed.
func (s *Stream) describeDependencies(p *Packet) bool {
	if s.dependencies == nil {
		return false
	}
	raw := p.Extension(s.source.Info.DependencyDescriptor)
	if raw == nil {
		return false
	}
	d, err := s.dependencies.Parse(raw)
	if err != nil {
		return false
	}
	p.Described, p.Keyframe = true, d.Keyframe()
	p.FrameStart, p.FrameEnd, p.Discardable = d.Start, d.End, d.Discardable
	p.Spatial, p.Temporal = d.SID, d.TID
	p.RiseFrom, p.RiseTo = d.TID, d.SwitchUp
	if d.HasStructure {
		now := s.dependencies.Structure()
		fresh := Structure{Spatials: now.Spatials, HasSizes: now.HasSizes}
		copy(fresh.Sizes[:], now.Sizes[:])
		s.setStructure(fresh)
	}
	return true
}

func (s *Stream) describeAV1(p *Packet, payload []byte) {
	a, err := ParseAV1(payload)
	if err != nil {
		return
	}
	p.Keyframe = a.NewSequence
	if a.HasLayers {
		p.Spatial, p.Temporal = a.SID, a.TID
		s.noteSpatialLayer(a.SID)
	}
}

// setStructure stores the structure found in a keyframe.
func (s *Stream) setStructure(fresh Structure) {
	if old := s.structure.Load(); old == nil || *old != fresh {
		s.structure.Store(&fresh)
	}
}

// noteSpatialLayer derives the structure from a spatial layer seen in a packet, for streams without a structure of their own.
func (s *Stream) noteSpatialLayer(spatial uint8) {
	if old := s.structure.Load(); spatial < MaxSpatial && spatial > 0 && (old == nil || old.Spatials <= int(spatial)) {
		s.structure.Store(&Structure{Spatials: int(spatial) + 1})
	}
}

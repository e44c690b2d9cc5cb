package rtpstream

import "errors"

// ErrDependencyDescriptor reports a malformed dependency descriptor.
var ErrDependencyDescriptor = errors.New("rtpstream: malformed dependency descriptor")

// errNoStructure reports a dependency descriptor that refers to a structure not received yet.
var errNoStructure = errors.New("rtpstream: dependency descriptor of an unknown structure")

// Limits of dependency structures: what the fields can express, and for spatial layers what AV1 allows.
const (
	ddMaxTemplates = 64
	ddMaxTargets   = 32
	ddMaxSpatial   = 4
	ddMaxTemporal  = 8
	ddMaxDiffs     = 15 // more than the number of frames a decoder keeps
)

// DependencyReader parses the dependency descriptors of one stream. This header extension describes which frames a frame is
// predicted from and which decode targets need it. It works for every codec, and under end-to-end encryption.
//
//	 0                   1                   2
//	 0 1 2 3 4 5 6 7 8 9 0 1 2 3 4 5 6 7 8 9 0 1 2 3
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|S|E| template  |         frame number          |
//	+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+-+
//	|T|A|D|F|C| [structure] [active decode targets]
//	+-+-+-+-+-+  [DTIs] [frame differences] [chain differences]   nothing is aligned
//
// A keyframe carries a structure, which lists templates. Later frames refer to a template. RTP Payload Format For AV1, appendix
// A.8.
//
// The zero value is ready to use. It is not safe for concurrent use.
type DependencyReader struct {
	known     bool
	structure DependencyStructure
	next      DependencyStructure // a new structure is parsed here and takes effect once the whole descriptor is valid
}

// DependencyStructure holds the templates that frames refer to.
type DependencyStructure struct {
	Templates int // 1 to 64
	Targets   int // decode targets, 1 to 32
	Chains    int // 0 to 32
	Spatials  int // 1 to 4
	Temporals int // 1 to 8
	HasSizes  bool
	Sizes     [ddMaxSpatial]PictureSize // by spatial layer

	offset  uint8                         // template ID of the first template
	layers  [ddMaxTemplates]templateLayer // by template, like the next two
	dtis    [ddMaxTemplates]uint64        // decode target indications, two bits each, target 0 in the lowest bits
	diffs   [ddMaxTemplates]uint8         // number of frames that a frame is predicted from
	targets [ddMaxTargets]templateLayer   // the highest layers of each decode target
}

type templateLayer struct{ spatial, temporal uint8 }

// Decode target indications: what a frame means to a decode target.
const (
	dtiAbsent = iota
	dtiDiscardable
	dtiSwitch
	dtiRequired
)

// DependencyDescriptor describes one packet and its frame.
type DependencyDescriptor struct {
	Start, End   bool // first and last packet of the frame
	Template     uint8
	FrameNumber  uint16
	HasStructure bool // the packet carries a new structure: see DependencyReader.Structure
	SID, TID     uint8
	Active       uint32 // decode targets that are still sent, one bit each; valid if HasActive
	HasActive    bool
	NumDiffs     int   // number of frames this one is predicted from
	SwitchUp     uint8 // highest temporal layer a receiver that decodes this frame can switch up to; 0 if none
	Discardable  bool  // no frame of any decode target is predicted from this one
}

// Structure returns the latest structure received, or nil. It is valid until the next call of Parse.
func (r *DependencyReader) Structure() *DependencyStructure {
	if !r.known {
		return nil
	}
	return &r.structure
}

// Parse parses one descriptor. A structure in it takes effect only if the whole descriptor is valid. If the structure that the
// descriptor refers to is unknown, Parse returns an error together with the mandatory fields.
func (r *DependencyReader) Parse(b []byte) (d DependencyDescriptor, err error) {
	if len(b) < 3 {
		return d, ErrDependencyDescriptor
	}
	in := bitReader{b: b}
	d.Start, d.End = in.flag(), in.flag()
	d.Template, d.FrameNumber = uint8(in.take(6)), uint16(in.take(16))
	s := &r.structure
	var customDTIs, customDiffs, customChains bool
	if len(b) > 3 {
		d.HasStructure, d.HasActive = in.flag(), in.flag()
		customDTIs, customDiffs, customChains = in.flag(), in.flag(), in.flag()
		if d.HasStructure {
			s = &r.next
			if !s.parse(&in) {
				return d, ErrDependencyDescriptor
			}
			d.Active = uint32(uint64(1)<<s.Targets - 1)
		}
	}
	if !d.HasStructure && !r.known {
		return d, errNoStructure
	}
	if d.HasActive {
		d.Active = in.take(s.Targets)
	}
	t := int(d.Template-s.offset) & (ddMaxTemplates - 1)
	if t >= s.Templates {
		return d, errNoStructure
	}
	d.SID, d.TID = s.layers[t].spatial, s.layers[t].temporal
	dtis := s.dtis[t]
	if customDTIs {
		dtis = s.takeDTIs(&in)
	}
	d.NumDiffs = int(s.diffs[t])
	if customDiffs {
		d.NumDiffs = 0
		for size := in.take(2); size != 0 && d.NumDiffs <= ddMaxDiffs; size = in.take(2) {
			in.take(4 * int(size))
			d.NumDiffs++
		}
	}
	if customChains {
		for range s.Chains {
			in.take(8)
		}
	}
	if in.overrun || d.NumDiffs > ddMaxDiffs {
		return d, ErrDependencyDescriptor
	}
	d.SwitchUp, d.Discardable = s.frameUse(dtis, d.SID)
	if d.HasStructure {
		r.structure, r.known = *s, true
	}
	return d, nil
}

// Keyframe reports whether the packet is the first of a picture at which decoding can start.
func (d *DependencyDescriptor) Keyframe() bool { return d.Start && d.SID == 0 && d.NumDiffs == 0 }

// parse reads a structure and reports whether it is valid.
//
//	template ID offset 6 · decode targets − 1: 5 · templates' layers: 2 each · DTIs: 2 for each template and target
//	· frame differences: (1 4)* 1 for each template · chains · sizes: 1, and with it 16 16 for each spatial layer
//
// RTP Payload Format For AV1, appendix A.8.2.
func (s *DependencyStructure) parse(in *bitReader) bool {
	*s = DependencyStructure{offset: uint8(in.take(6)), Targets: int(in.take(5)) + 1, Spatials: 1, Temporals: 1}
	at := templateLayer{}
	for next := uint32(0); next != 3; {
		if s.Templates == ddMaxTemplates || at.spatial >= ddMaxSpatial || at.temporal >= ddMaxTemporal {
			return false
		}
		s.layers[s.Templates] = at
		s.Templates++
		s.Spatials, s.Temporals = max(s.Spatials, int(at.spatial)+1), max(s.Temporals, int(at.temporal)+1)
		switch next = in.take(2); next {
		case 1:
			at.temporal++
		case 2:
			at = templateLayer{spatial: at.spatial + 1}
		}
	}
	for t := range s.Templates {
		s.dtis[t] = s.takeDTIs(in)
		for d := range s.Targets {
			if s.dtis[t]>>(2*d)&3 != dtiAbsent {
				l := &s.targets[d]
				l.spatial, l.temporal = max(l.spatial, s.layers[t].spatial), max(l.temporal, s.layers[t].temporal)
			}
		}
	}
	for t := range s.Templates {
		for in.flag() {
			if s.diffs[t] == ddMaxDiffs {
				return false
			}
			in.take(4)
			s.diffs[t]++
		}
	}
	if s.Chains = int(in.below(uint32(s.Targets) + 1)); s.Chains > 0 {
		for range s.Targets {
			in.below(uint32(s.Chains)) // the chain that protects the target
		}
		for range s.Templates * s.Chains {
			in.take(4)
		}
	}
	if s.HasSizes = in.flag(); s.HasSizes {
		for l := range s.Spatials {
			s.Sizes[l] = PictureSize{plusOne(in.take(16)), plusOne(in.take(16))}
		}
	}
	return !in.overrun
}

// plusOne returns a size that the structure encodes as size − 1.
func plusOne(v uint32) uint16 { return uint16(min(v+1, 1<<16-1)) }

// takeDTIs reads one decode target indication per target.
func (s *DependencyStructure) takeDTIs(in *bitReader) (all uint64) {
	for d := range s.Targets {
		all |= uint64(in.take(2)) << (2 * d)
	}
	return all
}

// frameUse derives from the decode target indications how a frame of a spatial layer can be used. Targets that lack this layer are
// ignored.
func (s *DependencyStructure) frameUse(dtis uint64, spatial uint8) (switchUp uint8, discardable bool) {
	discardable = true
	for d := range s.Targets {
		switch dtis >> (2 * d) & 3 {
		case dtiSwitch:
			discardable = false
			if s.targets[d].spatial == spatial {
				switchUp = max(switchUp, s.targets[d].temporal)
			}
		case dtiRequired:
			discardable = false
		}
	}
	return switchUp, discardable
}

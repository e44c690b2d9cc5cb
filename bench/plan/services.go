package plan

import (
	"errors"
	"fmt"
	"sync"
)

// ServiceCosts are the costs of what a node does beside forwarding, measured by `meridian bench calibrate`. Times are processor time
// of one core, at the speed at which the rest of the Calibration was measured.
type ServiceCosts struct {
	Relay float64 `json:"turn_us_per_packet"` // in addition to forwarding it, over TCP

	Record        float64 `json:"record_us_per_packet"`
	ComposeOfTwo  float64 `json:"compose_two_cameras_cores"` // for a second of the recording in a second
	ComposeOfSix  float64 `json:"compose_six_cameras_cores"`
	ComposeSound  float64 `json:"compose_sound_cores"`
	ComposeMemory float64 `json:"compose_memory_bytes_per_core"`

	Device       float64 `json:"device_us_per_s"`
	DeviceMemory float64 `json:"device_memory_bytes"`
	Ring         float64 `json:"ring_us"` // on all nodes, including the database
	Push         float64 `json:"push_us"`
	RingBytes    float64 `json:"database_bytes_per_ring"`

	ViewerJoin float64 `json:"large_room_join_us"`          // signalling in a large room, in addition to Calibration.Join
	JoinHeard  float64 `json:"large_room_join_per_node_us"` // the same join, on each further node of the room
}

// Times returns the costs on a processor that needs f times as long.
func (s ServiceCosts) Times(f float64) ServiceCosts {
	for _, v := range []*float64{&s.Relay, &s.Record, &s.ComposeOfTwo, &s.ComposeOfSix, &s.ComposeSound, &s.Device, &s.Ring, &s.Push, &s.ViewerJoin, &s.JoinHeard} {
		*v *= f
	}
	s.ComposeMemory /= f
	return s
}

func (s ServiceCosts) validate() error {
	for _, v := range []float64{
		s.Relay, s.Record, s.ComposeOfTwo, s.ComposeOfSix, s.ComposeSound, s.ComposeMemory,
		s.Device, s.DeviceMemory, s.Ring, s.Push, s.RingBytes, s.ViewerJoin, s.JoinHeard,
	} {
		if !valid(v) {
			return errors.New("calibration: the costs in services must not be negative")
		}
	}
	return nil
}

// need returns the processor time and the memory of a load's services.
func (s ServiceCosts) need(l Load) (cores, memory float64) {
	cores = l.ComposeCores + l.TranscodeCores + micro*(s.Relay*l.Relayed+s.Record*l.Recorded+s.Device*l.Devices+s.Ring*l.Rings+s.Push*l.Pushes+
		s.ViewerJoin*l.ViewerJoins+s.JoinHeard*l.JoinsHeard)
	return cores, s.DeviceMemory*l.Devices + s.ComposeMemory*l.ComposeCores
}

// maxTiles is the most cameras that the composer shows.
const maxTiles = 25

// compose returns the cores that compose a call as fast as it runs. Between no camera, two and six it follows the measured costs.
func (s ServiceCosts) compose(cameras float64) float64 {
	each := max(0, s.ComposeOfSix-s.ComposeOfTwo) / 4
	if cameras < 1 { // a share of the calls has one camera, and the others have none
		return s.ComposeSound + cameras*max(0, s.ComposeOfTwo-each-s.ComposeSound)
	}
	return s.ComposeOfTwo + (min(cameras, maxTiles)-2)*each
}

var builtIn = sync.OnceValue(DefaultCalibration)

// WithServices returns the calibration with the costs of services. If it has none, they are the built-in ones, in the proportion in
// which the two machines forward a call of five. The note then says so.
func (c Calibration) WithServices() (_ Calibration, note string) {
	if c.Services != (ServiceCosts{}) {
		return c, ""
	}
	five := []float64{5}
	loads, _ := DefaultMedia().Loads(Call{Microphones: five, Cameras: five, Watchers: five}, 0)
	ratio := c.Need(loads[0], 0).Cores / builtIn().Need(loads[0], 0).Cores
	if !(ratio > 0) {
		return c, ""
	}
	c.Services = builtIn().Services.Times(ratio)
	return c, fmt.Sprintf("The calibration has no costs of rings, recording, TURN and audiences, so the plan takes the built-in ones %.2f times. "+
		"`meridian bench calibrate --services all --base FILE` measures them.", ratio)
}

package plan

import (
	_ "embed" // the files below
	"encoding/json"
	"errors"
	"fmt"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// Defaults as YAML.
var (
	//go:embed prices.yaml
	PricesFile []byte
	//go:embed example.yaml
	ExampleFile []byte

	//go:embed calibration.json
	calibrationFile []byte
)

// DefaultPrices returns the built-in price table.
func DefaultPrices() (p Prices) {
	if err := userinput.DecodeYAML(PricesFile, &p, ""); err != nil {
		panic(err) // the file is part of the program
	}
	return p
}

// DefaultCalibration returns the calibration of the reference machine.
func DefaultCalibration() Calibration {
	c, err := ParseCalibration(calibrationFile)
	if err != nil {
		panic(err) // the file is part of the program
	}
	return c
}

// ParseCalibration parses the output of `meridian bench calibrate`.
func ParseCalibration(b []byte) (Calibration, error) {
	var c Calibration
	if err := json.Unmarshal(b, &c); err != nil {
		return c, fmt.Errorf("calibration: %w", err)
	}
	errs := []error{c.Services.validate()}
	for _, v := range []struct {
		name  string
		value float64
	}{
		{"base_cores", c.Base},
		{"link_cores", c.Link},
		{"client_us_per_s", c.Client},
		{"join_us", c.Join},
		{"audio_in_us_per_packet", c.AudioIn},
		{"video_in_us_per_packet", c.VideoIn},
		{"audio_out_us_per_packet", c.AudioOut},
		{"video_out_us_per_packet", c.VideoOut},
		{"picture_out_us", c.Picture},
		{"trunk_us_per_packet", c.Trunk},
		{"trunk_overhead", c.TrunkOverhead},
		{"base_memory_bytes", c.BaseMemory},
		{"client_memory_bytes", c.ClientMemory},
		{"incoming_memory_bytes_per_pps", c.InMemory},
	} {
		if !valid(v.value) {
			errs = append(errs, fmt.Errorf("calibration: %s must not be negative", v.name))
		}
	}
	if c.AudioOut+c.VideoOut == 0 {
		errs = append(errs, errors.New("calibration: packets to clients cost nothing: check that the file was written by 'meridian bench calibrate'"))
	}
	return c, errors.Join(errs...)
}

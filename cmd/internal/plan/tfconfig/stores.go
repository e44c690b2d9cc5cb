package tfconfig

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/meridian-sfu/meridian/bench/plan"
)

// stores is the bucket and the database of a mesh, as the template reads them.
type stores struct {
	plan.Stores
	Location string // cloud's name of Region
}

// OwnDatabase reports whether the operator must bring PostgreSQL.
func (s stores) OwnDatabase() bool { return s.Connections > 0 && s.Size == "" }

// OwnBucket reports whether the operator must bring a bucket for recordings.
func (s stores) OwnBucket() bool { return s.Recordings && !s.Managed }

// check refuses a database that allows fewer connections than the nodes open.
func (s stores) check(offer *plan.Postgres) error {
	if s.Size == "" || s.Connections <= offer.Sizes[s.Size].Connections {
		return nil
	}
	return fmt.Errorf("database: the nodes need %d connections at peak, and the largest size, %s, allows %d: plan with larger machines, "+
		"or add a size to the cloud's 'postgres' in the price table", s.Connections, s.Size, offer.Sizes[s.Size].Connections)
}

// settings returns the sections of meridian.yaml on which the plan's price rests.
func (s stores) settings(in plan.Input) (sections [][2]string) {
	if s.Connections > 0 {
		sections = append(sections, [2]string{"calls", "keep_history = " + days(in.Rings.KeepDays)})
	}
	if s.Size != "" {
		sections = append(sections, [2]string{"sessions", "database_region = " + quote(s.Region)})
	}
	var recording []string
	if s.Recordings {
		recording = append(recording, "keep = "+days(in.Recording.KeepDays))
	}
	if s.OwnBucket() {
		recording = append(recording, "storage = { s3 = var.recordings_bucket }")
	}
	if in.UsesCDN() {
		recording = append(recording, "hls = { url = var.cdn_url }")
	}
	if len(recording) > 0 {
		sections = append(sections, [2]string{"recording", strings.Join(recording, ", ")})
	}
	if in.Relayed > 0 {
		sections = append(sections, [2]string{"turn", "enabled = true"})
	}
	return sections
}

func days(n float64) string { return fmt.Sprintf(`"%.0fd"`, math.Ceil(n)) }

var storeLine = regexp.MustCompile(`(?m)^\s*(bucket|database)\s*= \{\s*location\s*= "([^"]+)"`)

// checkStoresStay refuses a mesh that would move or drop the bucket or database of an earlier main.tf.
func (m Mesh) checkStoresStay(old string) error {
	for _, found := range storeLine.FindAllStringSubmatch(old, -1) {
		kind, location := found[1], found[2]
		if kind == "database" && m.stores.Size == "" {
			return fmt.Errorf("its database in %s would be deleted: keep 'rings' in the scenario, or take the database out of that file first", location)
		}
		if location == m.stores.Location {
			continue
		}
		way := "keep a region there, and name it in the scenario's storage_region"
		for _, r := range m.Regions {
			if r.Location == location {
				way = fmt.Sprintf("add 'storage_region: %s' to the scenario", r.Name)
			}
		}
		return fmt.Errorf("its %s is in %s, and cannot move to %s with its data: %s, or delete that file if no mesh runs from it", kind, location, m.stores.Location, way)
	}
	if databaseLine.MatchString(old) && m.stores.Connections == 0 {
		return errors.New("its nodes would lose their database: keep 'rings' in the scenario, or take the database out of that file first")
	}
	return nil
}

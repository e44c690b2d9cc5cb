package token

import (
	"encoding/json"

	"github.com/meridian-sfu/meridian/internal/mesh"
)

// Pin returns the regions to which the token pins its room. A RoomConfig that cannot be decoded has none, and is left for the join to refuse.
func (c *Claims) Pin() (mesh.Pin, error) { return mesh.PinOfTags(c.tags()) }

// SetPin pins the token's room to regions, and keeps the rest of its RoomConfig. The empty Pin changes nothing.
func (c *Claims) SetPin(pin mesh.Pin) { c.setTag(mesh.PinTag, string(pin)) }

// KeepTags gives the token's room those of the tags that another token has.
func (c *Claims) KeepTags(from *Claims, keys ...string) {
	tags := from.tags()
	for _, key := range keys {
		c.setTag(key, tags[key])
	}
}

func (c *Claims) setTag(key, value string) {
	if value == "" {
		return
	}
	var config map[string]json.RawMessage
	if json.Unmarshal(c.RoomConfig, &config) != nil || config == nil {
		config = map[string]json.RawMessage{}
	}
	tags := c.tags()
	if tags == nil {
		tags = map[string]string{}
	}
	tags[key] = value
	config["tags"], _ = json.Marshal(tags) // Neither can fail: both hold strings or valid JSON.
	c.RoomConfig, _ = json.Marshal(config)
}

func (c *Claims) tags() map[string]string {
	if len(c.RoomConfig) == 0 {
		return nil
	}
	var config struct {
		Tags map[string]string `json:"tags"`
	}
	if json.Unmarshal(c.RoomConfig, &config) != nil {
		return nil
	}
	return config.Tags
}

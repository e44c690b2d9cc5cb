package call

import (
	"encoding/json/jsontext"
	"strconv"
	"time"
)

// AppendFields appends the call's JSON without its braces, so that the caller can add fields. A ring encodes its call nine times, and reflection
// takes five times as long as this. A test compares both.
func (c *Call) AppendFields(b []byte) []byte {
	o := object(b).text(`"id":`, c.ID).text(`,"state":`, string(c.State)).text(`,"room":`, c.Room).text(`,"from":`, c.From)
	o = o.flag(`,"video":`, c.Video).flag(`,"direct":`, c.Direct).text(`,"region":`, c.Region)
	o = append(o, `,"invitations":[`...)
	for n := range c.Invitations {
		if n > 0 {
			o = append(o, ',')
		}
		o = o.invitation(&c.Invitations[n])
	}
	o = o.time(`],"started_at":`, c.StartedAt).optionalTime(`,"answered_at":`, c.AnsweredAt).optionalTime(`,"ended_at":`, c.EndedAt)
	o = o.time(`,"changed_at":`, c.ChangedAt).optionalText(`,"outcome":`, string(c.Outcome)).optionalText(`,"cause":`, string(c.Cause))
	o = o.optionalText(`,"metadata":`, c.Metadata).optionalText(`,"metadata_by":`, c.MetadataBy)
	o = o.optionalFlag(`,"hung_up":`, c.HungUp).keys(c)
	o = o.optionalFlag(`,"meeting":`, c.Meeting).optionalText(`,"title":`, c.Title).optionalText(`,"link":`, c.Link).optionalFlag(`,"locked":`, c.Locked)
	for n, id := range c.Links {
		o = o.element(`,"links":[`, n).text("", id)
	}
	if len(c.Links) > 0 {
		o = append(o, ']')
	}
	if c.Quiet != 0 {
		o = o.number(`,"quiet":`, c.Quiet)
	}
	if c.RegionShown {
		o = o.flag(`,"region_shown":`, true)
	}
	if len(c.Requests) > 0 {
		o = o.text(`,"requests":[`, string(c.Requests[0]))
		for _, id := range c.Requests[1:] {
			o = o.text(",", string(id))
		}
		o = append(o, ']')
	}
	return o.number(`,"version":`, c.Version)
}

// AppendRecord appends the JSON of the record.
func (r *Record) AppendRecord(b []byte) []byte {
	o := object(r.AppendFields(append(b, '{'))).text(`,"node":`, r.Node)
	if r.Epoch != 0 {
		o = o.number(`,"epoch":`, r.Epoch)
	}
	return append(o, '}')
}

// object is JSON that is being written. Its methods append a key, with the punctuation around it, and a value.
type object []byte

func (o object) invitation(i *Invitation) object {
	o = o.text(`{"user":`, i.User).optionalText(`,"name":`, i.Name).text(`,"state":`, string(i.State)).optionalText(`,"invited_by":`, i.By)
	o = o.optionalText(`,"public_key":`, i.PublicKey)
	if i.Round != 0 {
		o = o.number(`,"round":`, i.Round)
	}
	if i.EarlierS != 0 {
		o = o.number(`,"earlier_s":`, i.EarlierS)
	}
	o = o.optionalTime(`,"rang_at":`, i.RangAt).optionalTime(`,"rings_until":`, i.RingsUntil).optionalTime(`,"decided_at":`, i.DecidedAt)
	o = o.optionalTime(`,"left_at":`, i.LeftAt).optionalText(`,"device_tag":`, i.Device).optionalText(`,"identity":`, i.Identity)
	o = o.optionalText(`,"link":`, i.Link).optionalTime(`,"asked_at":`, i.AskedAt).optionalFlag(`,"host":`, i.Host).optionalFlag(`,"guest":`, i.Guest)
	o = o.optionalFlag(`,"removed":`, i.Removed).optionalFlag(`,"barred":`, i.Barred).optionalFlag(`,"kept_muted":`, i.KeptMuted)
	o = o.optionalTime(`,"hand_raised_at":`, i.HandRaisedAt).optionalText(`,"leg":`, i.Leg).optionalFlag(`,"dropped":`, i.Dropped)
	o = o.optionalFlag(`,"owner":`, i.Owner)
	return append(o, '}')
}

func (o object) text(key, v string) object {
	o, _ = jsontext.AppendQuote(append(o, key...), v) // invalid UTF-8 is replaced, as by encoding/json
	return o
}

func (o object) optionalText(key, v string) object {
	if v == "" {
		return o
	}
	return o.text(key, v)
}

func (o object) flag(key string, v bool) object { return strconv.AppendBool(append(o, key...), v) }

func (o object) optionalFlag(key string, v bool) object {
	if !v {
		return o
	}
	return o.flag(key, v)
}

func (o object) number(key string, v uint32) object {
	return strconv.AppendUint(append(o, key...), uint64(v), 10)
}

func (o object) time(key string, v time.Time) object {
	return append(v.AppendFormat(append(append(o, key...), '"'), time.RFC3339Nano), '"')
}

func (o object) optionalTime(key string, v time.Time) object {
	if v.IsZero() {
		return o
	}
	return o.time(key, v)
}

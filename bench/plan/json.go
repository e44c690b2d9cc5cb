package plan

import "encoding/json"

// planJSON is a Plan as it is written. The old prices stand inside the cost, where a list would make the type Cost incomparable.
type planJSON struct {
	planFields
	Cost costJSON `json:"cost"`
}

// planFields is a Plan without its methods.
type planFields Plan

type costJSON struct {
	Cost
	OldPrices []string `json:"old_prices,omitempty"`
}

func (p Plan) toJSON() planJSON { return planJSON{planFields(p), costJSON{p.Cost, p.OldPrices}} }

// MarshalJSON implements json.Marshaler.
func (p Plan) MarshalJSON() ([]byte, error) { return json.Marshal(p.toJSON()) }

// UnmarshalJSON implements json.Unmarshaler.
func (p *Plan) UnmarshalJSON(text []byte) error {
	j := p.toJSON()
	if err := json.Unmarshal(text, &j); err != nil {
		return err
	}
	*p = Plan(j.planFields)
	p.Cost, p.OldPrices = j.Cost.Cost, j.Cost.OldPrices
	return nil
}

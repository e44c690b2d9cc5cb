package plan

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"

	"github.com/meridian-sfu/meridian/bench/plan"
	"github.com/meridian-sfu/meridian/cmd/internal/plan/observed"
	"github.com/meridian-sfu/meridian/cmd/internal/plan/siting"
	"github.com/meridian-sfu/meridian/cmd/internal/plan/tfconfig"
)

// Result is all that 'meridian plan' shows. In JSON its keys stand beside those of the plan.
type Result struct {
	plan      plan.Plan
	Savings   []plan.Saving      `json:"savings,omitempty"`
	Delivery  *plan.Delivery     `json:"delivery,omitempty"`
	Forecast  *observed.Forecast `json:"forecast,omitempty"`
	Choice    *siting.Choice     `json:"choice,omitempty"`
	Terraform *tfconfig.Config   `json:"terraform,omitempty"`
	Notes     []string           `json:"notes,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (r Result) MarshalJSON() ([]byte, error) {
	type fields Result
	first, err := json.Marshal(r.plan)
	if err != nil {
		return nil, err
	}
	more, err := json.Marshal(fields(r))
	if err != nil || string(more) == "{}" {
		return first, err
	}
	return bytes.Join([][]byte{first[:len(first)-1], more[1:]}, []byte(",")), nil
}

func writePlanText(w io.Writer, r Result) error {
	var b bytes.Buffer // writing to memory does not fail
	if r.Forecast != nil {
		_ = r.Forecast.WriteTable(&b)
	}
	if r.Choice != nil {
		_ = r.Choice.WriteTable(&b)
	}
	_ = r.plan.WriteTable(&b)
	_ = r.plan.WriteDelivery(&b, r.Delivery)
	_ = r.plan.WriteSavings(&b, r.Savings)
	for _, note := range r.Notes {
		fmt.Fprintf(&b, "\n%s\n", note)
	}
	if r.Terraform != nil {
		fmt.Fprintf(&b, "\n%s", r.Terraform.NextSteps())
	}
	_, err := b.WriteTo(w)
	return err
}

func writePlanFigure(w io.Writer, r Result) error {
	if r.Choice != nil {
		return r.Choice.WriteFigure(w)
	}
	return r.plan.WriteFigure(w)
}

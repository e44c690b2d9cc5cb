package plan

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/meridian-sfu/meridian/internal/userinput"
)

// groupedByDot matches a number whose last zero suggests that its dot separates thousands.
var groupedByDot = regexp.MustCompile(`^[1-9]\d{0,2}\.\d\d0$`)

// doubtsOf names the numbers of a scenario that are valid, but probably mistyped.
func doubtsOf(scenario []byte) (notes []string) {
	var walk func(n *yaml.Node)
	walk = func(n *yaml.Node) {
		if groupedByDot.MatchString(n.Value) {
			notes = append(notes, fmt.Sprintf("Line %d: the dot in %s is a decimal point. For thousands, write %s.", n.Line, n.Value, strings.Replace(n.Value, ".", "", 1)))
		}
		sum, parts := 0.0, 0
		for i, child := range n.Content {
			walk(child)
			text, percent := strings.CutSuffix(child.Value, "%")
			if v, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil && percent && i > 0 && !strings.HasSuffix(n.Content[i-1].Value, "share") {
				sum, parts = sum+v, parts+1
			}
		}
		if parts > 1 && 2*parts == len(n.Content) && math.Abs(sum-100) > 1 {
			notes = append(notes, fmt.Sprintf("Line %d: the shares add up to %.0f %%, and count in proportion.", n.Line, sum))
		}
	}
	if root, err := userinput.ParseYAML(scenario); err == nil && root != nil {
		walk(root)
	}
	return notes
}

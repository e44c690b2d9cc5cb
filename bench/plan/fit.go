package plan

import (
	"errors"
	"fmt"
	"math"
)

// Point is a measured load.
type Point struct {
	Name   string  `json:"name"`
	Load   Load    `json:"load"`
	Nodes  float64 `json:"nodes"`        // number of nodes that share the load
	Cores  float64 `json:"cores"`        // processor time per second of all nodes
	Memory float64 `json:"memory_bytes"` // of all nodes; 0 if not measured
}

// errFew is returned if there are too few points.
var errFew = errors.New("plan: fewer points than costs to determine")

// idleCores is slightly more than a node without load uses. On shared machines measurements vary by this much, so errors of this
// size are not significant.
const idleCores = 0.05

// Fit determines the non-negative costs that explain points best. It minimizes the relative error, with less weight for points with
// very little load.
func (c *Calibration) Fit(points []Point) error {
	cores := []*float64{&c.Base, &c.Link, &c.Client, &c.Join, &c.AudioIn, &c.VideoIn, &c.AudioOut, &c.VideoOut, &c.Picture, &c.Trunk}
	memory := []*float64{&c.BaseMemory, &c.ClientMemory, &c.InMemory}
	if len(points) < len(cores) {
		return fmt.Errorf("%w: %d instead of %d", errFew, len(points), len(cores))
	}
	var a, m [][]float64
	var cpu, bytes []float64
	for _, p := range points {
		l := p.Load
		a = append(a, []float64{
			p.Nodes, p.Nodes * (p.Nodes - 1), micro * l.Clients, micro * l.Joins, micro * l.AudioIn, micro * l.VideoIn, micro * l.AudioOut, micro * l.VideoOut, micro * l.Pictures,
			micro * (l.TrunkIn + l.TrunkOut), // all nodes together receive as many packets as they send, so the two costs cannot be separated
		})
		cpu = append(cpu, p.Cores)
		if p.Memory > 0 {
			m = append(m, []float64{p.Nodes, l.Clients, l.AudioIn + l.VideoIn + l.TrunkIn})
			bytes = append(bytes, p.Memory)
		}
	}
	for i, v := range leastSquares(a, cpu, idleCores) {
		*cores[i] = v
	}
	for i, v := range leastSquares(m, bytes, 0) {
		*memory[i] = v
	}
	return nil
}

// leastSquares returns the non-negative x that minimizes the errors of a·x relative to b+some. It uses coordinate descent, which
// converges because the sum of squares is convex.
func leastSquares(a [][]float64, b []float64, some float64) []float64 {
	x := make([]float64, len(a[0]))
	left, scale := make([]float64, len(b)), make([]float64, len(b))
	for i := range b {
		scale[i] = b[i] + some
		left[i] = b[i] / scale[i]
	}
	for range 200_000 {
		moved := 0.0
		for j := range x {
			along, steep := 0.0, 0.0
			for i := range a {
				v := a[i][j] / scale[i]
				along, steep = along+v*left[i], steep+v*v
			}
			if steep == 0 {
				continue
			}
			next := max(0, x[j]+along/steep)
			for i := range a {
				left[i] -= a[i][j] / scale[i] * (next - x[j])
			}
			if next != x[j] {
				moved = max(moved, math.Abs(next-x[j])/max(next, x[j]))
			}
			x[j] = next
		}
		if moved < 1e-9 {
			break
		}
	}
	return x
}

package call

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/meridian-sfu/meridian/bench/stage"
)

// spread is the median and the worst of some values.
type spread struct{ p50, worst float64 }

// spreadOf ignores elements without a value, and counts them.
func spreadOf[T any](all []T, figure func(T) *float64) (s spread, missing int) {
	var known []float64
	for _, x := range all {
		if f := figure(x); f != nil {
			known = append(known, *f)
		}
	}
	if len(known) == 0 {
		return s, len(all)
	}
	slices.Sort(known)
	n := len(known)
	return spread{(known[(n-1)/2] + known[n/2]) / 2, known[n-1]}, len(all) - n
}

// column is a value of one person's view of another.
type column struct {
	title, format string
	figure        func(View) *float64
}

var pathColumns = []column{
	{"frozen, s", "%.2f", func(v View) *float64 { return &v.Frozen }},
	{"longest freeze, ms", "%.0f", func(v View) *float64 { return &v.Still }},
	{"audio concealed, %", "%.2f", func(v View) *float64 { return scaled(v.Concealed, 100) }},
	{"camera to screen, ms", "%.0f", func(v View) *float64 { return v.Delay }},
	{"first frame, s", "%.1f", func(v View) *float64 { return scaled(v.First, 0.001) }},
}

func scaled(x *float64, by float64) *float64 {
	if x == nil {
		return nil
	}
	return new(*x * by)
}

// WriteTable writes a Markdown line for each path and direction, with the servers side by side: the median over all rounds and
// people, and the worst value. Turns on an overloaded machine are left out if there are others, and listed below the table.
// Turns on a trace have tables of their own.
func WriteTable(w io.Writer, turns []*Turn) error {
	var tables []string
	driven := slices.DeleteFunc(slices.Clone(turns), func(t *Turn) bool { return !t.isDriven() })
	if others := slices.DeleteFunc(slices.Clone(turns), (*Turn).isDriven); len(others) > 0 || len(driven) == 0 {
		tables = append(tables, table(others, pathColumns))
	}
	if means := summary(driven); means != "" {
		tables = append(tables, means)
	}
	if len(driven) > 0 {
		tables = append(tables, table(driven, driveColumns))
	}
	if stalls := byStall(driven); len(stalls) > 0 {
		tables = append(tables, table(stalls, stallColumns))
	}
	_, err := io.WriteString(w, strings.Join(tables, "\n"))
	return err
}

// distinct returns the values of key, in the order in which they first occur.
func distinct(turns []*Turn, key func(*Turn) string) (all []string) {
	for _, t := range turns {
		if !slices.Contains(all, key(t)) {
			all = append(all, key(t))
		}
	}
	return all
}

func serversOf(turns []*Turn) []string {
	return distinct(turns, func(t *Turn) string { return t.Server })
}

func table(turns []*Turn, columns []column) string {
	paths, servers := distinct(turns, func(t *Turn) string { return t.Path }), serversOf(turns)
	var b bytes.Buffer
	fmt.Fprintf(&b, "| %s | from → to |", stage.Label(servers...))
	for _, c := range columns {
		fmt.Fprintf(&b, " %s |", c.title)
	}
	fmt.Fprintf(&b, " over the path, kbit/s | rounds |\n%s|\n", strings.Repeat("|---", 4+len(columns)))
	var notes []string
	for _, path := range paths {
		counted := make([][]*Turn, len(servers))
		for i, server := range servers {
			all := slices.DeleteFunc(slices.Clone(turns), func(t *Turn) bool { return t.Path != path || t.Server != server })
			good := slices.DeleteFunc(slices.Clone(all), func(t *Turn) bool { return t.Starved != "" })
			if n := len(all) - len(good); n > 0 {
				what := "left out"
				if all[0].isDriven() { // A minute is seldom without a late timer, and a trace stalls for far longer.
					good, what = all, "counted"
				} else if len(good) == 0 {
					good, what = all, "counted, because there are no others"
				}
				notes = append(notes, fmt.Sprintf("%s, %s: %d of %d rounds on an overloaded machine, %s (%s).", path,
					stage.Label(server), n, len(all), what, reasons(all)))
			}
			counted[i] = good
		}
		writePath(&b, path, counted, columns)
	}
	if len(notes) > 0 {
		b.WriteString("\n" + strings.Join(notes, "\n\n") + "\n")
	}
	return b.String()
}

// writePath writes a line for each direction; turns are grouped by server.
func writePath(b *bytes.Buffer, path string, turns [][]*Turn, columns []column) {
	var ways []string
	for _, t := range slices.Concat(turns...) {
		for _, v := range t.Views {
			if !slices.Contains(ways, v.way()) {
				ways = append(ways, v.way())
			}
		}
	}
	slices.Sort(ways)
	for i, way := range ways {
		if i > 0 {
			path = "" // same as the previous line
		}
		fmt.Fprintf(b, "| %s | %s |", path, way)
		for _, c := range columns {
			sideBySide(b, turns, func(all []*Turn) string {
				var views []View
				for _, t := range all {
					views = append(views, slices.DeleteFunc(slices.Clone(t.Views), func(v View) bool { return v.way() != way })...)
				}
				return describe(views, c.format, c.figure)
			})
		}
		sideBySide(b, turns, func(all []*Turn) string {
			return describe(all, "%.0f", func(t *Turn) *float64 {
				switch way {
				case home + " → " + away:
					return new(float64(t.There) / 1000)
				case away + " → " + home:
					return new(float64(t.Back) / 1000)
				}
				return nil
			})
		})
		sideBySide(b, turns, func(all []*Turn) string { return fmt.Sprint(len(all)) })
		b.WriteString("\n")
	}
}

// sideBySide writes a cell with a value of each server.
func sideBySide(b *bytes.Buffer, turns [][]*Turn, text func([]*Turn) string) {
	var cells []string
	for _, t := range turns {
		cells = append(cells, text(t))
	}
	fmt.Fprintf(b, " %s |", strings.Join(cells, " / "))
}

// describe formats the median and the worst of a value, and how many elements lack it if others have it.
func describe[T any](all []T, format string, figure func(T) *float64) string {
	s, missing := spreadOf(all, figure)
	if missing == len(all) {
		return "–"
	}
	text, worst := fmt.Sprintf(format, s.p50), fmt.Sprintf(format, s.worst)
	if worst != text {
		text += "–" + worst
	}
	if missing > 0 {
		text += fmt.Sprintf(" (%d without)", missing)
	}
	return text
}

// way returns the direction of the picture by the places of sender and receiver.
func (v View) way() string { return place(v.From) + " → " + place(v.To) }

func reasons(turns []*Turn) string {
	var all []string
	for _, t := range turns {
		if t.Starved != "" {
			all = append(all, fmt.Sprintf("round %d: %s", t.Round, t.Starved))
		}
	}
	return strings.Join(all, "; ")
}

// place returns a person's place: home-2 is at home.
func place(who string) string {
	at, _, _ := strings.Cut(who, "-")
	return at
}

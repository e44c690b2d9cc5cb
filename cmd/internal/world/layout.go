package world

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// This file finds the measurements in a sheet, which is a matrix or a list.

var errNoRTTs = errors.New(`no RTTs found: write CSV with the header "from,to,ms" and rows such as "Cairo,Frankfurt,61", ` +
	"or a matrix with places in its first row and first column")

// entry is a measurement as it is written.
type entry struct {
	line         int
	from, to, ms string
}

// The words in the header of a list, each in the order of preference.
var (
	fromWords  = []string{"from", "source", "src", "origin", "client"}
	toWords    = []string{"to", "destination", "dest", "dst", "target", "server", "region"}
	rttWords   = []string{"median", "p50", "avg", "average", "mean", "rtt", "latency", "ping", "ms"}
	otherUnits = []string{"s", "sec", "seconds", "us", "µs", "μs", "microseconds"}
)

// entriesOf returns the entries of a sheet. It skips titles above the table, and notes that an empty line sets off below it.
func entriesOf(rows []row, isPlace func(string) bool) ([]entry, error) {
	for i := len(rows) - 1; i > 0 && rows[i].values() == 1; i-- {
		if rows[i].line > rows[i-1].line+1 {
			rows = rows[:i]
		}
	}
	for i, r := range rows {
		rest := rows[i+1:]
		from, to, ms := r.column(fromWords), r.column(toWords), r.column(rttWords)
		switch {
		case min(from, to, ms) >= 0 && from != to && to != ms && ms != from:
			if (row{cells: r.cells[ms : ms+1]}).column(otherUnits) >= 0 {
				return nil, fmt.Errorf("line %d: the column %q is not in milliseconds: convert it, and name it ms", r.line, r.cells[ms])
			}
			return listEntries(r, rest, from, to, ms)
		case r.isListed() && r.values() == 3:
			return listEntries(row{cells: append([]string{"from", "to", "ms"}, make([]string, len(r.cells)-3)...)}, rows[i:], 0, 1, 2)
		case r.isListed():
			return nil, fmt.Errorf(`line %d has more than three values: name the columns "from", "to" and "ms" in a header`, r.line)
		case len(rest) == 0 || rest[0].isListed() && isPlace(rest[0].cells[1]): // may be the header of a list in another language
		case slices.ContainsFunc(r.cells[1:], func(cell string) bool { return cell != "to" && cell != "ms" && isPlace(cell) }): // not Tonga or Montserrat
			return matrixEntries(r, rest, isPlace)
		}
	}
	return nil, errNoRTTs
}

// column returns the cell that has the earliest of some words, or -1.
func (r row) column(words []string) int {
	for _, word := range words {
		if i := slices.IndexFunc(r.cells, func(cell string) bool { return slices.Contains(strings.Fields(fold(cell)), word) }); i >= 0 {
			return i
		}
	}
	return -1
}

// isListed reports whether a row begins with two names and a number.
func (r row) isListed() bool {
	isName := func(cell string) bool { return !unmeasured(cell) && !isNumber(cell) }
	return len(r.cells) >= 3 && isName(r.cells[0]) && isName(r.cells[1]) && meantAsNumber(r.cells[2])
}

func unmeasured(cell string) bool { return cell == "" || cell == "NA" || strings.EqualFold(cell, "x") }

func listEntries(header row, rows []row, from, to, ms int) (entries []entry, err error) {
	for _, r := range rows {
		if err := r.fits(header); err != nil {
			return nil, err
		}
		if !slices.Equal(r.cells, header.cells) {
			entries = append(entries, entry{r.line, r.cells[from], r.cells[to], r.cells[ms]})
		}
	}
	return entries, nil
}

// matrixEntries takes the rows' names from the first column without numbers, and skips columns of remarks.
func matrixEntries(header row, rows []row, isPlace func(string) bool) (entries []entry, err error) {
	from, targets := -1, []int{}
	for column, name := range header.cells {
		switch {
		case slices.ContainsFunc(rows, func(r row) bool { return isNumber(r.cells[column]) }), from >= 0 && isPlace(name):
			targets = append(targets, column)
		case from < 0:
			from = column
		}
	}
	if from < 0 {
		return nil, fmt.Errorf("line %d: the rows of this matrix have no names: put their places into the first column", header.line)
	}
	for _, r := range rows {
		if err := r.fits(header); err != nil {
			return nil, err
		}
		for _, column := range targets {
			if !slices.Equal(r.cells, header.cells) {
				entries = append(entries, entry{r.line, r.cells[from], header.cells[column], r.cells[column]})
			}
		}
	}
	return entries, nil
}

// fits refuses a value without a heading, as an unquoted comma leaves it. The first column needs none.
func (r row) fits(header row) error {
	for column, cell := range r.cells {
		if column > 0 && cell != "" && header.cells[column] == "" {
			return fmt.Errorf("line %d: %q is in a column without a heading: add one, or put names and numbers that have a comma in quotes", r.line, cell)
		}
	}
	return nil
}
